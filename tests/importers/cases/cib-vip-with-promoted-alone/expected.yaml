notes: ['vip is where ms is promoted: not expressed']
without: ['in the topology it waits']
