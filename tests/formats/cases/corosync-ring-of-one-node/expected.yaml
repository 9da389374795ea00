topology: {}
