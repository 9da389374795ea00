refused: ["setup-cluster.sh:", "only a shell can tell", "provision"]
