pcs cluster setup c alpha beta
pcs stonith create st fence_ipmilan pcmk_host_list=alpha delay=5
pcs resource create web nginx --group g
pcs resource create vip IPaddr2 ip=192.168.50.200 --group g --before web
pcs constraint location g avoids alpha
