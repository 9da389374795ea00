refused: 'none of its resources can be converted\n.*(.*\n)*.*pgsql: not expressed(.*\n)*.*2001:db8::10 is no
  IPv4 address'
