<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.2" epoch="51" num_updates="3" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="cib-bootstrap-options">
      <nvpair id="p1" name="stonith-enabled" value="true"/>
      <nvpair id="p2" name="no-quorum-policy" value="stop"/>
      <nvpair id="p3" name="concurrent-fencing" value="true"/>
      <nvpair id="p4" name="last-lrm-refresh" value="1700000000"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="wa"/><node id="2" uname="wb"/><node id="3" uname="wc"/></nodes>
    <resources>
      <primitive id="fence-wa" class="stonith" type="fence_idrac"><instance_attributes id="fa"><nvpair id="fa1" name="ip" value="10.31.9.1"/><nvpair id="fa2" name="username" value="root"/><nvpair id="fa3" name="password" value="c4lv1n-x"/><nvpair id="fa4" name="pcmk_host_list" value="wa"/></instance_attributes><operations><op id="fam" name="monitor" interval="60s"/></operations></primitive>
      <primitive id="fence-wb" class="stonith" type="fence_idrac"><instance_attributes id="fb"><nvpair id="fb1" name="ip" value="10.31.9.2"/><nvpair id="fb2" name="username" value="root"/><nvpair id="fb3" name="password" value="c4lv1n-x"/><nvpair id="fb4" name="pcmk_host_list" value="wb"/></instance_attributes><operations><op id="fbm" name="monitor" interval="60s"/></operations></primitive>
      <primitive id="fence-wc" class="stonith" type="fence_idrac"><instance_attributes id="fc"><nvpair id="fc1" name="ip" value="10.31.9.3"/><nvpair id="fc2" name="username" value="root"/><nvpair id="fc3" name="password" value="c4lv1n-x"/><nvpair id="fc4" name="pcmk_host_list" value="wc"/></instance_attributes><operations><op id="fcm" name="monitor" interval="60s"/></operations></primitive>
      <primitive id="vip1" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="v1"><nvpair id="v11" name="ip" value="10.31.4.71"/></instance_attributes><operations><op id="v1m" name="monitor" interval="10s" timeout="20s"/></operations></primitive>
      <primitive id="vip2" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="v2"><nvpair id="v21" name="ip" value="10.31.4.72"/></instance_attributes><operations><op id="v2m" name="monitor" interval="10s" timeout="20s"/></operations></primitive>
      <clone id="web-clone"><meta_attributes id="wcm"><nvpair id="wcm1" name="interleave" value="true"/></meta_attributes>
        <primitive id="web" class="systemd" type="nginx"><operations><op id="wm" name="monitor" interval="15s" timeout="100s"/><op id="ws" name="start" interval="0s" timeout="100s"/><op id="wst" name="stop" interval="0s" timeout="100s"/></operations></primitive></clone>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="fence-wa" node="wa" score="-INFINITY"/><rsc_location id="l2" rsc="fence-wb" node="wb" score="-INFINITY"/><rsc_location id="l3" rsc="fence-wc" node="wc" score="-INFINITY"/>
      <rsc_location id="l4" rsc="vip1" node="wa" score="100"/><rsc_location id="l5" rsc="vip2" node="wb" score="100"/>
      <rsc_colocation id="apart" rsc="vip2" with-rsc="vip1" score="-1000"/>
      <rsc_colocation id="c1" rsc="vip1" with-rsc="web-clone" score="INFINITY"/><rsc_colocation id="c2" rsc="vip2" with-rsc="web-clone" score="INFINITY"/>
      <rsc_order id="o1" first="web-clone" then="vip1" kind="Mandatory"/><rsc_order id="o2" first="web-clone" then="vip2" kind="Mandatory"/>
    </constraints>
  </configuration>
</cib>
