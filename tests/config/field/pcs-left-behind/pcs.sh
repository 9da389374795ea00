pcs cluster setup c c1 c2
pcs stonith create a fence_ipmilan ip=10.8.9.1 username=f password=dr0p-box pcmk_host_list=c1 pcmk_delay_base=5s op monitor interval=60s
pcs stonith create b fence_ipmilan ip=10.8.9.2 username=f password=dr0p-box pcmk_host_list=c2 op monitor interval=60s
pcs constraint location a avoids c1
pcs constraint location b avoids c2
pcs resource create ip IPaddr2 ip=10.8.4.7 --group g
pcs resource create w nginx --group g
pcs resource ban g c2
pcs node standby c2
pcs resource unmanage w
