pcs cluster setup c c1 c2 totem token=5000
pcs property set stonith-timeout=60s
pcs stonith create a-ipmi fence_ipmilan ip=10.8.9.1 username=f password=dr0p-box pcmk_host_list=c1 pcmk_delay_base=5s op monitor interval=60s
pcs stonith create b-ipmi fence_ipmilan ip=10.8.9.2 username=f password=dr0p-box pcmk_host_list=c2 op monitor interval=60s
pcs stonith create pdu1 fence_apc ip=10.8.9.5 username=apc password=ap-c pcmk_host_map="c1:3;c2:4" op monitor interval=60s
pcs stonith level add 1 c1 a-ipmi
pcs stonith level add 1 c2 b-ipmi
pcs stonith level add 2 regexp%c[12] pdu1
pcs constraint location a-ipmi avoids c1
pcs constraint location b-ipmi avoids c2
pcs resource create ip IPaddr2 ip=10.8.4.7 --group g
pcs resource create w nginx --group g
