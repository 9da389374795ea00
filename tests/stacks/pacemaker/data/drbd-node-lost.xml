<?xml version="1.0"?>
<pacemaker-result api-version="2.25" request="crm_mon -1 --output-as=xml --fence-history=2 --inactive">
  <pacemakerd sys_from="pacemakerd" state="running" last_updated="2026-11-21 07:49:00Z"/>
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="node2" id="2" with_quorum="true" mixed_version="false"/>
    <last_update time="Sat Nov 21 07:49:01 2026"/>
    <last_change time="Sat Nov 21 07:47:56 2026" user="hacluster" client="crmd" origin="node1"/>
    <nodes_configured number="2"/>
    <resources_configured number="7" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="node1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
    <node name="node2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="5" type="member"/>
  </nodes>
  <resources>
    <resource id="fence-node1" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="node2" id="2" cached="true"/>
    </resource>
    <resource id="fence-node2" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="node1" id="1" cached="true"/>
    </resource>
    <clone id="drbd-r0-clone" multi_state="true" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="drbd-r0" resource_agent="ocf:linbit:drbd" role="Unpromoted" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="node1" id="1" cached="true"/>
      </resource>
      <resource id="drbd-r0" resource_agent="ocf:linbit:drbd" role="Promoted" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="node2" id="2" cached="true"/>
      </resource>
    </clone>
    <group id="ledger" number_resources="3" managed="true" disabled="false">
      <resource id="ledger-filesystem" resource_agent="ocf:heartbeat:Filesystem" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="node2" id="2" cached="true"/>
      </resource>
      <resource id="ledger-vip" resource_agent="ocf:heartbeat:IPaddr2" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="node2" id="2" cached="true"/>
      </resource>
      <resource id="ledger-daemon" resource_agent="ocf:fenceline:ledger" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="node2" id="2" cached="true"/>
      </resource>
    </group>
  </resources>
  <node_attributes>
    <node name="node1">
      <attribute name="master-drbd-r0" value="10000"/>
    </node>
    <node name="node2">
      <attribute name="master-drbd-r0" value="10000"/>
    </node>
  </node_attributes>
  <node_history>
    <node name="node1">
      <resource_history id="fence-node2" orphan="false" migration-threshold="1000000">
        <operation_history call="10" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:48:24 2026" exec-time="253ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="drbd-r0" orphan="false" migration-threshold="1000000">
        <operation_history call="24" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:48:28 2026" exec-time="1450ms" queue-time="0ms"/>
        <operation_history call="26" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 07:48:31 2026" exec-time="408ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="node2">
      <resource_history id="ledger-filesystem" orphan="false" migration-threshold="1000000">
        <operation_history call="41" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:48:19 2026" exec-time="483ms" queue-time="0ms"/>
        <operation_history call="43" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 07:48:20 2026" exec-time="1051ms" queue-time="1ms"/>
      </resource_history>
      <resource_history id="ledger-daemon" orphan="false" migration-threshold="1000000">
        <operation_history call="48" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:48:33 2026" exec-time="233ms" queue-time="0ms"/>
        <operation_history call="49" task="monitor" rc="0" rc_text="ok" interval="2000ms" last-rc-change="Sat Nov 21 07:48:33 2026" exec-time="11ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="fence-node1" orphan="false" migration-threshold="1000000">
        <operation_history call="15" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:47:59 2026" exec-time="615ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="drbd-r0" orphan="false" migration-threshold="1000000">
        <operation_history call="39" task="promote" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:48:17 2026" exec-time="535ms" queue-time="0ms"/>
        <operation_history call="42" task="monitor" rc="8" rc_text="promoted" interval="4000ms" last-rc-change="Sat Nov 21 07:48:20 2026" exec-time="709ms" queue-time="2ms"/>
      </resource_history>
      <resource_history id="ledger-vip" orphan="false" migration-threshold="1000000">
        <operation_history call="46" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 07:48:31 2026" exec-time="397ms" queue-time="0ms"/>
        <operation_history call="47" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 07:48:32 2026" exec-time="552ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <fence_history>
    <fence_event action="reboot" target="node1" client="pacemaker-controld.880" origin="node2" status="success" delegate="node2" completed="2026-11-21 07:48:16Z"/>
  </fence_history>
  <bans>
    <ban id="fence-node2-on-node2" resource="fence-node2" node="node2" weight="-1000000" promoted-only="false" master_only="false"/>
    <ban id="fence-node1-on-node1" resource="fence-node1" node="node1" weight="-1000000" promoted-only="false" master_only="false"/>
  </bans>
  <status code="0" message="OK"/>
</pacemaker-result>
