<cib crm_feature_set="3.16.2" validate-with="pacemaker-3.8" epoch="77" num_updates="4" admin_epoch="0" cib-last-written="Tue Mar  5 10:11:12 2024" update-origin="ora1" update-client="cibadmin" update-user="root" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o-wd" name="have-watchdog" value="false"/>
        <nvpair id="o-ver" name="dc-version" value="2.1.6-9.el8-6fdc9deea29"/>
        <nvpair id="o-inf" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="o-name" name="cluster-name" value="ora"/>
        <nvpair id="o-st" name="stonith-enabled" value="true"/>
        <nvpair id="o-lrm" name="last-lrm-refresh" value="1709633412"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ora1"/>
      <node id="2" uname="ora2"/>
    </nodes>
    <resources>
      <primitive class="stonith" type="fence_idrac" id="fence_ora1">
        <instance_attributes id="fence_ora1-instance_attributes">
          <nvpair id="fence_ora1-instance_attributes-ip" name="ip" value="10.4.9.11"/>
          <nvpair id="fence_ora1-instance_attributes-username" name="username" value="cluster"/>
          <nvpair id="fence_ora1-instance_attributes-password" name="password" value="Qz9"/>
          <nvpair id="fence_ora1-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="ora1"/>
          <nvpair id="fence_ora1-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="fence_ora1-instance_attributes-pcmk_delay_base" name="pcmk_delay_base" value="10s"/>
        </instance_attributes>
        <operations>
          <op id="fence_ora1-monitor-interval-60s" interval="60s" name="monitor" timeout="60s"/>
        </operations>
      </primitive>
      <primitive class="stonith" type="fence_idrac" id="fence_ora2">
        <instance_attributes id="fence_ora2-instance_attributes">
          <nvpair id="fence_ora2-instance_attributes-ip" name="ip" value="10.4.9.12"/>
          <nvpair id="fence_ora2-instance_attributes-username" name="username" value="cluster"/>
          <nvpair id="fence_ora2-instance_attributes-password" name="password" value="Qz9"/>
          <nvpair id="fence_ora2-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="ora2"/>
          <nvpair id="fence_ora2-instance_attributes-lanplus" name="lanplus" value="1"/>
        </instance_attributes>
        <operations>
          <op id="fence_ora2-monitor-interval-60s" interval="60s" name="monitor" timeout="60s"/>
        </operations>
      </primitive>
      <group id="oradb">
      <primitive class="ocf" provider="heartbeat" type="LVM-activate" id="ora_vg">
        <instance_attributes id="ora_vg-instance_attributes">
          <nvpair id="ora_vg-instance_attributes-vgname" name="vgname" value="vg_ora"/>
          <nvpair id="ora_vg-instance_attributes-vg_access_mode" name="vg_access_mode" value="system_id"/>
        </instance_attributes>
        <operations>
          <op id="ora_vg-monitor-interval-30s" interval="30s" name="monitor" timeout="90s"/>
          <op id="ora_vg-start-interval-0s" interval="0s" name="start" timeout="90s"/>
          <op id="ora_vg-stop-interval-0s" interval="0s" name="stop" timeout="90s"/>
        </operations>
      </primitive>
      <primitive class="ocf" provider="heartbeat" type="Filesystem" id="ora_fs">
        <instance_attributes id="ora_fs-instance_attributes">
          <nvpair id="ora_fs-instance_attributes-device" name="device" value="/dev/vg_ora/data"/>
          <nvpair id="ora_fs-instance_attributes-directory" name="directory" value="/u01"/>
          <nvpair id="ora_fs-instance_attributes-fstype" name="fstype" value="xfs"/>
        </instance_attributes>
        <operations>
          <op id="ora_fs-monitor-interval-20s" interval="20s" name="monitor" timeout="40s"/>
          <op id="ora_fs-start-interval-0s" interval="0s" name="start" timeout="60s"/>
          <op id="ora_fs-stop-interval-0s" interval="0s" name="stop" timeout="60s"/>
        </operations>
      </primitive>
      <primitive class="ocf" provider="heartbeat" type="IPaddr2" id="ora_ip">
        <instance_attributes id="ora_ip-instance_attributes">
          <nvpair id="ora_ip-instance_attributes-ip" name="ip" value="10.4.1.20"/>
          <nvpair id="ora_ip-instance_attributes-cidr_netmask" name="cidr_netmask" value="24"/>
        </instance_attributes>
        <operations>
          <op id="ora_ip-monitor-interval-10s" interval="10s" name="monitor" timeout="20s"/>
          <op id="ora_ip-start-interval-0s" interval="0s" name="start" timeout="20s"/>
          <op id="ora_ip-stop-interval-0s" interval="0s" name="stop" timeout="20s"/>
        </operations>
      </primitive>
      <primitive class="ocf" provider="heartbeat" type="oracle" id="ora_db">
        <instance_attributes id="ora_db-instance_attributes">
          <nvpair id="ora_db-instance_attributes-sid" name="sid" value="ERP"/>
          <nvpair id="ora_db-instance_attributes-home" name="home" value="/u01/app/oracle/product/19/db"/>
          <nvpair id="ora_db-instance_attributes-user" name="user" value="oracle"/>
        </instance_attributes>
        <operations>
          <op id="ora_db-monitor-interval-120s" interval="120s" name="monitor" timeout="30s"/>
          <op id="ora_db-start-interval-0s" interval="0s" name="start" timeout="120s"/>
          <op id="ora_db-stop-interval-0s" interval="0s" name="stop" timeout="120s"/>
        </operations>
      </primitive>
      <primitive class="ocf" provider="heartbeat" type="oralsnr" id="ora_lsn">
        <instance_attributes id="ora_lsn-instance_attributes">
          <nvpair id="ora_lsn-instance_attributes-sid" name="sid" value="ERP"/>
          <nvpair id="ora_lsn-instance_attributes-home" name="home" value="/u01/app/oracle/product/19/db"/>
          <nvpair id="ora_lsn-instance_attributes-user" name="user" value="oracle"/>
          <nvpair id="ora_lsn-instance_attributes-listener" name="listener" value="LISTENER"/>
        </instance_attributes>
        <operations>
          <op id="ora_lsn-monitor-interval-10s" interval="10s" name="monitor" timeout="30s"/>
          <op id="ora_lsn-start-interval-0s" interval="0s" name="start" timeout="120s"/>
          <op id="ora_lsn-stop-interval-0s" interval="0s" name="stop" timeout="120s"/>
        </operations>
      </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_location id="location-fence_ora1-ora1--INFINITY" node="ora1" rsc="fence_ora1" score="-INFINITY"/>
      <rsc_location id="location-fence_ora2-ora2--INFINITY" node="ora2" rsc="fence_ora2" score="-INFINITY"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="build-resource-defaults">
        <nvpair id="build-resource-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="ora1" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-fail-count-ora_lsn.monitor_10000" name="fail-count-ora_lsn#monitor_10000" value="1"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1"><lrm_resources><lrm_resource id="ora_fs" type="Filesystem" class="ocf" provider="heartbeat">
        <lrm_rsc_op id="ora_fs_last_0" operation_key="ora_fs_start_0" operation="start" call-id="33" rc-code="0" op-status="0" interval="0" transition-key="1:2:0:x" transition-magic="0:0;1:2:0:x" on_node="ora1"/>
      </lrm_resource></lrm_resources></lrm>
    </node_state>
    <node_state id="2" uname="ora2" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member"/>
  </status>
</cib>
