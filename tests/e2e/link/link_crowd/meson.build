# For link_limits.py.
executable('link-crowd', 'main.cpp', dependencies: link_parts, override_options: unoptimized)
