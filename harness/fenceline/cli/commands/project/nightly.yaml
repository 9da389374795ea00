# What CI plays each night beside the features: faults that nobody wrote down, of a seed that is new each time.
#   fenceline chaos nightly nightly.yaml      does the same by hand; docs/chaos.md of Fenceline says what else may stand here
topologies: [my-web]
profiles: {everything: 1}
time: 1h          # then no further episode is begun
length: 60s       # of an episode
least: 5          # fewer that came to a verdict prove too little
