refused: has no vrrp_instance.*instances.conf
