# The tests compile these programs themselves. Here they get the project's warnings and lint.
foreach name : ['between', 'closing', 'kernel', 'layout', 'names', 'offers', 'own_names', 'peer',
                'process', 'to_all']
  executable(
    'c-client-' + name,
    name + '.c',
    c_args: ['-D_GNU_SOURCE'],
    dependencies: [client, threads],
    include_directories: root,
    override_options: ['c_std=c11'],
  )
endforeach
