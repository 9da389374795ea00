refused: 'has no vrrp_instance.*It includes instances.conf: give that as well'
