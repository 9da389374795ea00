<pacemaker-result api-version="2.25" request="crm_mon -1 --output-as=xml --fence-history=2 --inactive">
  <status code="0" message="OK">
    <errors>
      <error>Could not connect to the CIB: No such device or address</error>
    </errors>
  </status>
</pacemaker-result>
