notes: ['ha.cf:6: autojoin any: the topology has only the listed nodes']
