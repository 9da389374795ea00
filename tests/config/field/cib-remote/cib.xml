<cib validate-with="pacemaker-3.2" epoch="10" num_updates="0" admin_epoch="0" crm_feature_set="3.5.0">
  <configuration>
    <crm_config><cluster_property_set id="cib-bootstrap-options">
      <nvpair id="a1" name="stonith-enabled" value="true"/>
      <nvpair id="a2" name="cluster-name" value="rem"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="c1"/><node id="2" uname="c2"/><node id="3" uname="c3"/><node id="r1" type="remote" uname="r1"/></nodes>
    <resources>
      <primitive id="f" class="stonith" type="fence_xvm"><instance_attributes id="f-ia"><nvpair id="f-1" name="pcmk_host_map" value="c1:c1;c2:c2;c3:c3;r1:r1"/></instance_attributes><operations><op id="f-m" name="monitor" interval="60s"/></operations></primitive>
      <primitive id="r1" class="ocf" provider="pacemaker" type="remote"><instance_attributes id="r1-ia"><nvpair id="r1-1" name="server" value="10.18.1.21"/></instance_attributes><operations><op id="r1-m" name="monitor" interval="30s" timeout="30s"/><op id="r1-s" name="start" interval="0s" timeout="60s"/><op id="r1-p" name="stop" interval="0s" timeout="60s"/></operations></primitive>
      <group id="web"><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="ip-ia"><nvpair id="ip-1" name="ip" value="10.18.2.80"/></instance_attributes><operations><op id="ip-m" name="monitor" interval="10s" timeout="20s"/></operations></primitive>
      <primitive id="ng" class="ocf" provider="heartbeat" type="nginx"><operations><op id="ng-m" name="monitor" interval="10s" timeout="30s"/><op id="ng-s" name="start" interval="0s" timeout="40s"/><op id="ng-p" name="stop" interval="0s" timeout="60s"/></operations></primitive></group>
    </resources>
    <constraints><rsc_location id="l1" rsc="web" node="r1" score="100"/></constraints>
  </configuration><status/></cib>
