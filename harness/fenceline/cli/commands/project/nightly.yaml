# The chaos campaign that CI runs each night, with a new seed each time. To run it yourself:
#   fenceline chaos nightly nightly.yaml
# It triages its findings, and fails on the serious ones that baseline.yaml does not accept.
# It tests the topologies that your tests name, unless you list them here:
# topologies: [web, database]
profiles: {everything: 1}
driver: virtual   # findings can be replayed, and the load of the host does not matter
time: 1h          # a quarter of it is kept for triage
length: 60s       # of one episode
min_decided: 5    # with fewer decided episodes, the campaign is inconclusive
