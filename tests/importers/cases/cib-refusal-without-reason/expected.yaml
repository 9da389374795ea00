refused: 'none of its resources can be converted\n.*(.*\n)*.*pgsql: not expressed(.*\n)*.*2001:db8::10 is not an
  IPv4 address'
