#!/bin/bash
# RHEL 9, two AZs
set -e
pcs host auth aza azb -u hacluster -p 'S3cr'
pcs cluster setup erp aza addr=10.100.1.10 azb addr=10.100.2.10 totem token=10000
pcs cluster start --all --wait=60
pcs cluster enable --all
pcs stonith create clusterfence fence_aws region=eu-central-1 \
    pcmk_host_map="aza:i-0a1b2c3d4e5f60001;azb:i-0a1b2c3d4e5f60002" \
    power_timeout=240 pcmk_reboot_timeout=600 pcmk_reboot_retries=4 pcmk_delay_max=45 op monitor interval=60s
pcs resource create vip ocf:heartbeat:aws-vpc-move-ip ip=192.168.200.10 interface=eth0 routing_table=rtb-0123456789abcdef0 \
    op start timeout=180s op stop timeout=180s op monitor interval=20s timeout=40s --group app
pcs resource create appfs ocf:heartbeat:Filesystem device="fs-0abc.efs.eu-central-1.amazonaws.com:/" directory=/srv/app fstype=nfs4 \
    options="nfsvers=4.1,rsize=1048576,wsize=1048576,hard,timeo=600,retrans=2,noresvport" \
    op start timeout=60s op stop timeout=60s op monitor interval=20s timeout=40s --group app
pcs resource create tomcat ocf:heartbeat:tomcat java_home=/usr/lib/jvm/jre catalina_home=/srv/app/tomcat tomcat_user=tomcat \
    statusurl="http://127.0.0.1:8080/health" \
    op start timeout=120s op stop timeout=120s op monitor interval=20s timeout=30s --group app
pcs resource defaults update resource-stickiness=1000 migration-threshold=5 failure-timeout=1h
pcs property set stonith-timeout=600
