#!/bin/bash
# An iSCSI target that exports a shared disk. resource-agents 4.12 creates no portal that is spelt like its default.
set -ex
both() { ssh db2 "$1" & sh -ec "$1"; wait $!; }
both 'systemctl stop pacemaker corosync; rm -f /var/lib/pacemaker/cib/*'

cat >/etc/corosync/corosync.conf <<END
totem {
    version: 2
    cluster_name: shop
}
nodelist {
$(printf '    node {\n        name: db%s\n        nodeid: %s\n        ring0_addr: db%s\n    }\n' 1 1 1 2 2 2)
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
logging {
    to_syslog: yes
}
END
ssh db2 'cat >/etc/corosync/corosync.conf' </etc/corosync/corosync.conf
both 'systemctl start corosync pacemaker'
timeout 120 sh -c 'until timeout -s KILL 5 crmadmin -D | grep ": db"; do sleep 1; done'

resource() {
    echo "<primitive id='$1' $2><instance_attributes id='$1-a'>"
    for pair in "${@:3}"; do echo "<nvpair id='$1-${pair%%=*}' name='${pair%%=*}' value='${pair#*=}'/>"; done
    echo "</instance_attributes><operations><op id='$1-m' name='monitor' interval='10s' timeout='40s'/></operations></primitive>"
}
fence() {
    resource fence-$1 "class='stonith' type='fence_ipmilan'" pcmk_host_list=$1 ip=$2 lanplus=1 \
        username=$FENCELINE_BMC_USER password=$FENCELINE_BMC_PASSWORD
}
ocf="class='ocf' provider='heartbeat'"
crm_attribute -t op_defaults -n timeout -v 90s
crm_attribute -t rsc_defaults -n resource-stickiness -v 100
cibadmin --modify --scope resources --xml-pipe <<END
<resources>
$(fence db1 $FENCELINE_BMC_ADDRESS_DB1; fence db2 $FENCELINE_BMC_ADDRESS_DB2)
<group id="disks">
$(resource target "$ocf type='iSCSITarget'" implementation=lio-t iqn=iqn.2027-01.test.example:disks portals=0.0.0.0:03260)
$(resource lun "$ocf type='iSCSILogicalUnit'" implementation=lio-t target_iqn=iqn.2027-01.test.example:disks lun=1 path=$FENCELINE_DISK_DATA)
$(resource vip "$ocf type='IPaddr2'" ip=${FENCELINE_FREE_ADDRESSES%% *} cidr_netmask=24)
</group></resources>
END
crm_resource --wait --timeout=120s
