refused: "corosync.conf:7: 'yes' is not a number"
