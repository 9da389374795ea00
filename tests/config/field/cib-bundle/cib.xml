<cib crm_feature_set="3.17.4" validate-with="pacemaker-3.9" epoch="12" num_updates="0" admin_epoch="0">
 <configuration>
  <crm_config><cluster_property_set id="cib-bootstrap-options">
   <nvpair id="a" name="stonith-enabled" value="true"/><nvpair id="b" name="cluster-name" value="boxes"/>
  </cluster_property_set></crm_config>
  <nodes><node id="1" uname="b1"/><node id="2" uname="b2"/><node id="3" uname="b3"/></nodes>
  <resources>
   <bundle id="httpd"><podman image="localhost/pcmktest:http" replicas="2" options="--log-driver=journald"/>
     <network ip-range-start="10.64.4.40" host-interface="eth0" host-netmask="24"><port-mapping id="hp" port="80"/></network>
     <storage><storage-mapping id="s1" source-dir="/srv/www" target-dir="/var/www/html" options="rw"/></storage>
     <primitive class="ocf" id="web" provider="heartbeat" type="apache"><operations><op id="wm" name="monitor" interval="10s" timeout="20s"/><op id="ws" name="start" interval="0s" timeout="40s"/><op id="wt" name="stop" interval="0s" timeout="60s"/></operations></primitive>
   </bundle>
   <primitive class="ocf" id="ip" provider="heartbeat" type="IPaddr2"><instance_attributes id="i"><nvpair id="i1" name="ip" value="10.64.4.30"/></instance_attributes><operations><op id="im" name="monitor" interval="10s"/></operations></primitive>
   <primitive class="stonith" id="f" type="fence_xvm"><instance_attributes id="fi"><nvpair id="f1" name="pcmk_host_map" value="b1:dom1;b2:dom2;b3:dom3"/></instance_attributes><operations><op id="fm" name="monitor" interval="60s"/></operations></primitive>
  </resources>
  <constraints/>
 </configuration>
</cib>
