<pacemaker-result api-version="2.25" request="crm_mon -1 --output-as=xml --fence-history=2 --inactive">
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="rs-02" id="2" with_quorum="true" mixed_version="false"/>
    <last_update time="Sat Nov 21 04:45:03 2026"/>
    <last_change time="" user="" client="" origin=""/>
    <nodes_configured number="2"/>
    <resources_configured number="5" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="true" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="rs-01" id="1" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="member"/>
    <node name="rs-02" id="2" online="true" standby="false" standby_onfail="false" maintenance="true" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="1" type="member"/>
  </nodes>
  <resources>
    <resource id="fence-rs-01" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="false" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="rs-02" id="2" cached="true"/>
    </resource>
  </resources>
  <fence_history status="0">
    <fence_event action="reboot" target="rs-01" client="pacemaker-controld.1187" origin="rs-02" status="failed" exit-reason="" delegate="rs-02" completed="2026-11-21 04:44:58.301175Z"/>
    <fence_event action="reboot" target="rs-01" client="pacemaker-controld.1187" origin="rs-02" status="pending" exit-reason=""/>
  </fence_history>
  <status code="0" message="OK"/>
</pacemaker-result>
