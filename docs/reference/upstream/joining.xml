<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.9" epoch="3" num_updates="6" admin_epoch="1" have-quorum="true" cib-last-written="Mon Jan  4 13:09:01 2027" update-origin="rs-01" update-client="hacluster" update-user="hacluster" dc-uuid="2" execution-date="1799068182">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="web-iscsi"/>
        <nvpair id="cib-bootstrap-options-dc-deadtime" name="dc-deadtime" value="20s"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-stonith-action" name="stonith-action" value="reboot"/>
        <nvpair id="cib-bootstrap-options-stonith-timeout" name="stonith-timeout" value="60s"/>
        <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="stop"/>
        <nvpair id="cib-bootstrap-options-start-failure-is-fatal" name="start-failure-is-fatal" value="true"/>
        <nvpair id="cib-bootstrap-options-cluster-recheck-interval" name="cluster-recheck-interval" value="15min"/>
        <nvpair id="cib-bootstrap-options-have-watchdog" name="have-watchdog" value="false"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="3.0.0-3.0.0"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="rs-01"/>
      <node id="2" uname="rs-02"/>
    </nodes>
    <resources>
      <primitive id="fence-rs-01" class="stonith" type="fence_ipmilan">
        <instance_attributes id="fence-rs-01-parameters">
          <nvpair id="fence-rs-01-parameters-ip" name="ip" value="10.71.4.111"/>
          <nvpair id="fence-rs-01-parameters-username" name="username" value="fenceline"/>
          <nvpair id="fence-rs-01-parameters-password" name="password" value="example"/>
          <nvpair id="fence-rs-01-parameters-lanplus" name="lanplus" value="1"/>
          <nvpair id="fence-rs-01-parameters-pcmk_host_list" name="pcmk_host_list" value="rs-01"/>
          <nvpair id="fence-rs-01-parameters-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
          <nvpair id="fence-rs-01-parameters-power_wait" name="power_wait" value="0"/>
        </instance_attributes>
        <operations/>
      </primitive>
      <primitive id="fence-rs-02" class="stonith" type="fence_ipmilan">
        <instance_attributes id="fence-rs-02-parameters">
          <nvpair id="fence-rs-02-parameters-ip" name="ip" value="10.71.4.112"/>
          <nvpair id="fence-rs-02-parameters-username" name="username" value="fenceline"/>
          <nvpair id="fence-rs-02-parameters-password" name="password" value="example"/>
          <nvpair id="fence-rs-02-parameters-lanplus" name="lanplus" value="1"/>
          <nvpair id="fence-rs-02-parameters-pcmk_host_list" name="pcmk_host_list" value="rs-02"/>
          <nvpair id="fence-rs-02-parameters-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
          <nvpair id="fence-rs-02-parameters-power_wait" name="power_wait" value="0"/>
          <nvpair id="fence-rs-02-parameters-pcmk_delay_base" name="pcmk_delay_base" value="rs-02:4s"/>
        </instance_attributes>
        <operations/>
      </primitive>
      <group id="web">
        <meta_attributes id="web-meta">
          <nvpair id="web-meta-resource-stickiness" name="resource-stickiness" value="10000"/>
        </meta_attributes>
        <primitive id="web-filesystem" class="ocf" type="Filesystem" provider="heartbeat">
          <instance_attributes id="web-filesystem-parameters">
            <nvpair id="web-filesystem-parameters-device" name="device" value="/dev/fenceline/www"/>
            <nvpair id="web-filesystem-parameters-directory" name="directory" value="/srv/www"/>
            <nvpair id="web-filesystem-parameters-fstype" name="fstype" value="ext4"/>
            <nvpair id="web-filesystem-parameters-options" name="options" value="noatime"/>
          </instance_attributes>
          <operations>
            <op id="web-filesystem-monitor-5s" name="monitor" interval="5s" timeout="20s">
              <instance_attributes id="web-filesystem-monitor-5s-depth">
                <nvpair id="web-filesystem-monitor-5s-depth-OCF_CHECK_LEVEL" name="OCF_CHECK_LEVEL" value="20"/>
              </instance_attributes>
            </op>
            <op id="web-filesystem-start-0ms" name="start" interval="0ms" timeout="40s"/>
            <op id="web-filesystem-stop-0ms" name="stop" interval="0ms" timeout="40s"/>
          </operations>
        </primitive>
        <primitive id="web-vip" class="ocf" type="IPaddr2" provider="heartbeat">
          <instance_attributes id="web-vip-parameters">
            <nvpair id="web-vip-parameters-ip" name="ip" value="192.168.98.244"/>
            <nvpair id="web-vip-parameters-cidr_netmask" name="cidr_netmask" value="24"/>
            <nvpair id="web-vip-parameters-nic" name="nic" value="eth1"/>
            <nvpair id="web-vip-parameters-arp_count_refresh" name="arp_count_refresh" value="1"/>
          </instance_attributes>
          <operations>
            <op id="web-vip-monitor-5s" name="monitor" interval="5s" timeout="20s"/>
            <op id="web-vip-start-0ms" name="start" interval="0ms" timeout="40s"/>
            <op id="web-vip-stop-0ms" name="stop" interval="0ms" timeout="40s"/>
          </operations>
        </primitive>
        <primitive id="web-daemon" class="ocf" type="nginx" provider="heartbeat">
          <instance_attributes id="web-daemon-parameters">
            <nvpair id="web-daemon-parameters-configfile" name="configfile" value="/etc/nginx/fenceline-web.conf"/>
            <nvpair id="web-daemon-parameters-status10url" name="status10url" value="http://127.0.0.1:80/"/>
            <nvpair id="web-daemon-parameters-status10regex" name="status10regex" value="."/>
          </instance_attributes>
          <operations>
            <op id="web-daemon-monitor-2s" name="monitor" interval="2s" timeout="20s"/>
            <op id="web-daemon-start-0ms" name="start" interval="0ms" timeout="40s"/>
            <op id="web-daemon-stop-0ms" name="stop" interval="0ms" timeout="40s"/>
            <op id="web-daemon-monitor-10s" name="monitor" interval="10s" timeout="10s">
              <instance_attributes id="web-daemon-monitor-10s-depth">
                <nvpair id="web-daemon-monitor-10s-depth-OCF_CHECK_LEVEL" name="OCF_CHECK_LEVEL" value="10"/>
              </instance_attributes>
            </op>
          </operations>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_location id="fence-rs-01-on-rs-01" rsc="fence-rs-01" node="rs-01" score="-INFINITY"/>
      <rsc_location id="fence-rs-02-on-rs-02" rsc="fence-rs-02" node="rs-02" score="-INFINITY"/>
      <rsc_location id="web-on-rs-01" rsc="web" node="rs-01" score="200"/>
      <rsc_location id="web-on-rs-02" rsc="web" node="rs-02" score="100"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair id="rsc-options-resource-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="2" uname="rs-02" in_ccm="1799068158" crmd="1799068157" crm-debug-origin="do_state_transition" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-.feature-set" name="#feature-set" value="3.20.0"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources/>
      </lrm>
    </node_state>
    <node_state id="1" uname="rs-01" in_ccm="0" crmd="0" join="down" expected="down" crm-debug-origin="do_state_transition"/>
  </status>
</cib>
