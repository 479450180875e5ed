# agents.py compiles this program itself. Here it gets the project's warnings and lint.
executable(
  'history-agent',
  'c_agent.c',
  c_args: ['-D_GNU_SOURCE'],
  dependencies: [client, threads],
  override_options: ['c_std=c11'],
)
