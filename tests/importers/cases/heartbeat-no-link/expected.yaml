notes: ['ha.cf: the file names no link .*refuses to start']
heartbeats: 1
