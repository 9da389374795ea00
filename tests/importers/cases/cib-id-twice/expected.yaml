notes: ['cib.xml:12: vip is defined twice, which Pacemaker rejects: the first definition is used']
