notes: ['a.conf:15: MISC_CHECK: not expressed: only one check is kept']
