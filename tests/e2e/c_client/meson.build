# The tests compile these programs themselves. Here they get the project's warnings and lint.
foreach name : ['layout', 'own_names']
  executable(
    'c-client-' + name,
    name + '.c',
    c_args: ['-D_GNU_SOURCE'],
    dependencies: [client, threads],
    override_options: ['c_std=c11'],
  )
endforeach
