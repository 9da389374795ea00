<pacemaker-result api-version="2.25" request="crm_mon --one-shot --output-as=xml --fence-history=2">
  <pacemakerd sys_from="pacemakerd" state="running" last_updated="2026-11-21 09:14:40Z"/>
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="gfs-01" id="1" with_quorum="true" mixed_version="false"/>
    <last_update time="Sat Nov 21 09:14:41 2026"/>
    <last_change time="Sat Nov 21 09:14:30 2026" user="hacluster" client="crmd" origin="gfs-01"/>
    <nodes_configured number="2"/>
    <resources_configured number="6" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="false" symmetric-cluster="true" no-quorum-policy="freeze" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="gfs-01" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="3" type="member"/>
    <node name="gfs-02" id="2" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="member"/>
  </nodes>
  <resources>
    <clone id="dlm-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="dlm" resource_agent="ocf:pacemaker:controld" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="gfs-01" id="1" cached="true"/>
      </resource>
      <resource id="dlm" resource_agent="ocf:pacemaker:controld" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
    </clone>
    <clone id="farm-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <group id="farm:0" number_resources="2" managed="true" disabled="false">
        <resource id="farm-filesystem" resource_agent="ocf:heartbeat:Filesystem" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="gfs-01" id="1" cached="true"/>
        </resource>
        <resource id="farm-daemon" resource_agent="ocf:fenceline:ledger" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="gfs-01" id="1" cached="true"/>
        </resource>
      </group>
      <group id="farm:1" number_resources="2" managed="true" disabled="false">
        <resource id="farm-filesystem" resource_agent="ocf:heartbeat:Filesystem" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="farm-daemon" resource_agent="ocf:fenceline:ledger" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      </group>
    </clone>
  </resources>
  <node_history>
    <node name="gfs-01">
      <resource_history id="dlm" orphan="false" migration-threshold="1000000">
        <operation_history call="12" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 09:14:31 2026" exec-time="1392ms" queue-time="0ms"/>
        <operation_history call="13" task="monitor" rc="0" rc_text="ok" interval="10000ms" last-rc-change="Sat Nov 21 09:14:33 2026" exec-time="179ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="farm-filesystem" orphan="false" migration-threshold="1000000">
        <operation_history call="19" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 09:14:34 2026" exec-time="1342ms" queue-time="0ms"/>
        <operation_history call="20" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 09:14:35 2026" exec-time="745ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="farm-daemon" orphan="false" migration-threshold="1000000">
        <operation_history call="21" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 09:14:36 2026" exec-time="357ms" queue-time="0ms"/>
        <operation_history call="22" task="monitor" rc="0" rc_text="ok" interval="2000ms" last-rc-change="Sat Nov 21 09:14:36 2026" exec-time="32ms" queue-time="2ms"/>
      </resource_history>
    </node>
  </node_history>
  <fence_history>
    <fence_event action="off" target="gfs-02" client="stonith_admin.1543" origin="gfs-01" status="success" delegate="a human" completed="2026-11-21 09:14:40Z"/>
    <fence_event action="reboot" target="gfs-02" client="stonith-api.1542" origin="gfs-01" status="failed" completed="2026-11-21 09:14:40Z"/>
  </fence_history>
  <status code="0" message="OK"/>
</pacemaker-result>
