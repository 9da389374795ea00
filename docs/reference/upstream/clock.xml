<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.9" epoch="4" num_updates="21" admin_epoch="1" have-quorum="true" cib-last-written="Mon Jan  4 13:20:45 2027" update-origin="rs-01" update-client="root" update-user="root" dc-uuid="2" execution-date="1799068577">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="web-iscsi"/>
        <nvpair id="cib-bootstrap-options-dc-deadtime" name="dc-deadtime" value="2s"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-stonith-action" name="stonith-action" value="reboot"/>
        <nvpair id="cib-bootstrap-options-stonith-timeout" name="stonith-timeout" value="60s"/>
        <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="stop"/>
        <nvpair id="cib-bootstrap-options-start-failure-is-fatal" name="start-failure-is-fatal" value="true"/>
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
      <clone id="ping-clone">
        <meta_attributes id="ping-clone-meta">
          <nvpair id="ping-clone-meta-interleave" name="interleave" value="true"/>
        </meta_attributes>
        <primitive id="ping" class="ocf" provider="pacemaker" type="ping">
          <instance_attributes id="ping-parameters">
            <nvpair id="ping-parameters-host_list" name="host_list" value="192.168.98.9"/>
            <nvpair id="ping-parameters-dampen" name="dampen" value="8s"/>
            <nvpair id="ping-parameters-multiplier" name="multiplier" value="1"/>
            <nvpair id="ping-parameters-attempts" name="attempts" value="1"/>
            <nvpair id="ping-parameters-timeout" name="timeout" value="1"/>
            <nvpair id="ping-parameters-use_fping" name="use_fping" value="0"/>
          </instance_attributes>
          <operations>
            <op id="ping-monitor-5s" name="monitor" interval="5s" timeout="21s"/>
            <op id="ping-start-0ms" name="start" interval="0ms" timeout="21s"/>
          </operations>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="fence-rs-01-on-rs-01" rsc="fence-rs-01" node="rs-01" score="-INFINITY"/>
      <rsc_location id="fence-rs-02-on-rs-02" rsc="fence-rs-02" node="rs-02" score="-INFINITY"/>
      <rsc_location id="web-on-rs-01" rsc="web" node="rs-01" score="200"/>
      <rsc_location id="web-on-rs-02" rsc="web" node="rs-02" score="100"/>
      <rsc_location id="web-by-ping" rsc="web">
        <rule id="web-by-ping-rule" score="45000" boolean-op="or">
          <expression id="web-by-ping-enough" attribute="pingd" operation="gte" value="1" type="number"/>
        </rule>
      </rsc_location>
      <rsc_location id="web-by-ping-pending" rsc="web">
        <rule id="web-by-ping-pending-rule" score="22500" boolean-op="or">
          <expression id="web-by-ping-pending-unknown" attribute="pingd" operation="not_defined"/>
        </rule>
      </rsc_location>
      <rsc_location id="cli-prefer-web" rsc="web" role="Started" node="rs-02" score="INFINITY"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair id="rsc-options-resource-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="rs-01" in_ccm="1799068496" crmd="1799068498" crm-debug-origin="controld_update_resource_history" join="member" expected="member">
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-.feature-set" name="#feature-set" value="3.20.0"/>
          <nvpair id="status-1-pingd" name="pingd" value="1"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="fence-rs-01" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-rs-01_last_0" operation_key="fence-rs-01_monitor_0" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="1:1:7:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:7;1:1:7:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="5" rc-code="7" op-status="0" interval="0" last-rc-change="1799068504" exec-time="126" queue-time="1" op-digest="24c2048ecc570caa8b2f9626bcd4b6d9" op-secure-params="  password passwd  " op-secure-digest="1adb516e7898328362532d5a906708ea"/>
          </lrm_resource>
          <lrm_resource id="fence-rs-02" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-rs-02_last_0" operation_key="fence-rs-02_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="14:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;14:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="14" rc-code="0" op-status="0" interval="0" last-rc-change="1799068509" exec-time="1605" queue-time="57" op-digest="88ce78af059b0e511e1146d5c343745f" op-secure-params="  password passwd  " op-secure-digest="0c4a991f1d0c8bf3fb27eeae2e2fc036"/>
          </lrm_resource>
          <lrm_resource id="web-filesystem" class="ocf" provider="heartbeat" type="Filesystem">
            <lrm_rsc_op id="web-filesystem_last_0" operation_key="web-filesystem_stop_0" operation="stop" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="11:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;11:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="43" rc-code="0" op-status="0" interval="0" last-rc-change="1799068547" exec-time="916" queue-time="7" op-digest="59b961aac5f8dfeeb7eafc345749aca0"/>
            <lrm_rsc_op id="web-filesystem_monitor_5000" operation_key="web-filesystem_monitor_5000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="16:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;16:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="16" rc-code="0" op-status="0" interval="5000" last-rc-change="1799068512" exec-time="1178" queue-time="1" op-digest="314e4a1e202487e1157b2bbc87a28c34"/>
          </lrm_resource>
          <lrm_resource id="web-vip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="web-vip_last_0" operation_key="web-vip_stop_0" operation="stop" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="14:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;14:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="41" rc-code="0" op-status="0" interval="0" last-rc-change="1799068547" exec-time="557" queue-time="1" op-digest="1347187890b02bbe15e7b915dc2ea296"/>
            <lrm_rsc_op id="web-vip_monitor_5000" operation_key="web-vip_monitor_5000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="18:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;18:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="22" rc-code="0" op-status="0" interval="5000" last-rc-change="1799068518" exec-time="2531" queue-time="8" op-digest="44a810af30a308e2da5f127dd37be70f"/>
          </lrm_resource>
          <lrm_resource id="web-daemon" class="ocf" provider="heartbeat" type="nginx">
            <lrm_rsc_op id="web-daemon_last_0" operation_key="web-daemon_stop_0" operation="stop" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="17:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;17:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="39" rc-code="0" op-status="0" interval="0" last-rc-change="1799068545" exec-time="1667" queue-time="0" op-digest="088b809b25f6c40b4f70e7170813935c" op-force-restart="  configfile  " op-restart-digest="fbb965ffa32599cc1043d019468e0b87"/>
            <lrm_rsc_op id="web-daemon_monitor_10000" operation_key="web-daemon_monitor_10000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="21:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;21:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="28" rc-code="0" op-status="0" interval="10000" last-rc-change="1799068525" exec-time="2509" queue-time="1" op-digest="b5622296cef8ef5cb52c8a730d3bbc44"/>
            <lrm_rsc_op id="web-daemon_monitor_2000" operation_key="web-daemon_monitor_2000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="20:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;20:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="29" rc-code="0" op-status="0" interval="2000" last-rc-change="1799068527" exec-time="2283" queue-time="71" op-digest="2ba47525188ae9b5dc2e2310da7c4644"/>
          </lrm_resource>
          <lrm_resource id="ping" class="ocf" provider="pacemaker" type="ping">
            <lrm_rsc_op id="ping_last_0" operation_key="ping_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="28:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;28:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="35" rc-code="0" op-status="0" interval="0" last-rc-change="1799068533" exec-time="1166" queue-time="1" op-digest="95f906b168b041725a2bb80a692ae99f" op-force-restart="  use_fping failure_score options host_list multiplier name pidfile  " op-restart-digest="6b0e62433105fc7aac8fd017bcb9f686"/>
            <lrm_rsc_op id="ping_monitor_5000" operation_key="ping_monitor_5000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="29:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;29:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-01" call-id="36" rc-code="0" op-status="0" interval="5000" last-rc-change="1799068534" exec-time="862" queue-time="1" op-digest="a593c99f395b605c1880028d1e39ed22"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
    <node_state id="2" uname="rs-02" in_ccm="1799068496" crmd="1799068495" crm-debug-origin="controld_update_resource_history" join="member" expected="member">
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-.feature-set" name="#feature-set" value="3.20.0"/>
          <nvpair id="status-2-pingd" name="pingd" value="1"/>
        </instance_attributes>
      </transient_attributes>
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="fence-rs-01" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-rs-01_last_0" operation_key="fence-rs-01_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="13:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;13:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="6" rc-code="0" op-status="0" interval="0" last-rc-change="1799068505" exec-time="1242" queue-time="3" op-digest="24c2048ecc570caa8b2f9626bcd4b6d9" op-secure-params="  password passwd  " op-secure-digest="1adb516e7898328362532d5a906708ea"/>
          </lrm_resource>
          <lrm_resource id="fence-rs-02" class="stonith" type="fence_ipmilan">
            <lrm_rsc_op id="fence-rs-02_last_0" operation_key="fence-rs-02_monitor_0" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="8:1:7:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:7;8:1:7:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="10" rc-code="7" op-status="0" interval="0" last-rc-change="1799068506" exec-time="0" queue-time="2" op-digest="88ce78af059b0e511e1146d5c343745f" op-secure-params="  password passwd  " op-secure-digest="0c4a991f1d0c8bf3fb27eeae2e2fc036"/>
          </lrm_resource>
          <lrm_resource id="web-filesystem" class="ocf" provider="heartbeat" type="Filesystem">
            <lrm_rsc_op id="web-filesystem_last_0" operation_key="web-filesystem_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="12:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;12:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="30" rc-code="0" op-status="0" interval="0" last-rc-change="1799068849" exec-time="1470" queue-time="41" op-digest="59b961aac5f8dfeeb7eafc345749aca0"/>
            <lrm_rsc_op id="web-filesystem_monitor_5000" operation_key="web-filesystem_monitor_5000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="13:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;13:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="31" rc-code="0" op-status="0" interval="5000" last-rc-change="1799068850" exec-time="1205" queue-time="26" op-digest="314e4a1e202487e1157b2bbc87a28c34"/>
          </lrm_resource>
          <lrm_resource id="web-vip" class="ocf" provider="heartbeat" type="IPaddr2">
            <lrm_rsc_op id="web-vip_last_0" operation_key="web-vip_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="15:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;15:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="32" rc-code="0" op-status="0" interval="0" last-rc-change="1799068852" exec-time="1636" queue-time="0" op-digest="1347187890b02bbe15e7b915dc2ea296"/>
            <lrm_rsc_op id="web-vip_monitor_5000" operation_key="web-vip_monitor_5000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="16:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;16:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="33" rc-code="0" op-status="0" interval="5000" last-rc-change="1799068853" exec-time="1136" queue-time="9" op-digest="44a810af30a308e2da5f127dd37be70f"/>
          </lrm_resource>
          <lrm_resource id="web-daemon" class="ocf" provider="heartbeat" type="nginx">
            <lrm_rsc_op id="web-daemon_last_0" operation_key="web-daemon_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="18:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;18:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="34" rc-code="0" op-status="0" interval="0" last-rc-change="1799068855" exec-time="1720" queue-time="3" op-digest="088b809b25f6c40b4f70e7170813935c" op-force-restart="  configfile  " op-restart-digest="fbb965ffa32599cc1043d019468e0b87"/>
            <lrm_rsc_op id="web-daemon_monitor_10000" operation_key="web-daemon_monitor_10000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="20:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;20:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="35" rc-code="0" op-status="0" interval="10000" last-rc-change="1799068857" exec-time="2061" queue-time="22" op-digest="b5622296cef8ef5cb52c8a730d3bbc44"/>
            <lrm_rsc_op id="web-daemon_monitor_2000" operation_key="web-daemon_monitor_2000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="19:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;19:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="36" rc-code="0" op-status="0" interval="2000" last-rc-change="1799068859" exec-time="1961" queue-time="70" op-digest="2ba47525188ae9b5dc2e2310da7c4644"/>
            <lrm_rsc_op id="web-daemon_last_failure_0" operation_key="web-daemon_monitor_2000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="19:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:7;19:3:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="36" rc-code="7" op-status="0" interval="2000" last-rc-change="1799068577" exec-time="0" queue-time="0" op-digest="2ba47525188ae9b5dc2e2310da7c4644"/>
          </lrm_resource>
          <lrm_resource id="ping" class="ocf" provider="pacemaker" type="ping">
            <lrm_rsc_op id="ping_last_0" operation_key="ping_start_0" operation="start" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="26:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;26:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="28" rc-code="0" op-status="0" interval="0" last-rc-change="1799068531" exec-time="259" queue-time="0" op-digest="95f906b168b041725a2bb80a692ae99f" op-force-restart="  use_fping failure_score options host_list multiplier name pidfile  " op-restart-digest="6b0e62433105fc7aac8fd017bcb9f686"/>
            <lrm_rsc_op id="ping_monitor_5000" operation_key="ping_monitor_5000" operation="monitor" crm-debug-origin="controld_update_resource_history" crm_feature_set="3.20.0" transition-key="27:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" transition-magic="0:0;27:1:0:8c524d92-e499-4c45-adc9-b6b42b120581" exit-reason="" on_node="rs-02" call-id="29" rc-code="0" op-status="0" interval="5000" last-rc-change="1799068531" exec-time="382" queue-time="1" op-digest="a593c99f395b605c1880028d1e39ed22"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
    </node_state>
  </status>
</cib>
