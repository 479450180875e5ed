fs = import('fs')
microhttpd = dependency('libmicrohttpd', include_type: 'system')

page_files = configure_file(
  input: 'page_files.cpp.in',
  output: 'page_files.cpp',
  configuration: {
    'HTML': fs.read('page/index.html'),
    'CSS': fs.read('page/status.css'),
    'JS': fs.read('page/status.js'),
  },
)
monitoring_sources = files(
  'control_calls.cpp',
  'health.cpp',
  'http_access.cpp',
  'http_routes.cpp',
  'http_server.cpp',
  'open_metrics.cpp',
)
