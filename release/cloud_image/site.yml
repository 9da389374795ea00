- name: Build the cluster
  hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: Check that this is a confined server with a firewall
      ansible.builtin.shell: '[ $(getenforce) = Enforcing ] && systemctl is-active firewalld NetworkManager'

    - name: Install the site from its repository
      ansible.builtin.command: >
        dnf -y --releasever=9 --nogpgcheck --repofrompath=site,http://repository.example.test/ install example-site

    - name: Open the ports
      ansible.builtin.shell: |
        firewall-cmd --permanent --add-port=80/tcp --add-port=5405/udp && firewall-cmd --reload

    - name: Log in to the SAN
      ansible.builtin.shell: |
        set -e
        echo InitiatorName=iqn.2027-01.test.example:{{ inventory_hostname }} >/etc/iscsi/initiatorname.iscsi
        systemctl enable iscsid open-iscsi
        systemctl restart iscsid
        iscsiadm -m discovery -t sendtargets -p {{ fenceline_iscsi_portals[0] }}
        iscsiadm -m node -T {{ fenceline_iscsi_target }} -o update -n node.startup -v automatic
        iscsiadm -m session || iscsiadm -m node -T {{ fenceline_iscsi_target }} --login
        udevadm wait --timeout=30 {{ fenceline_disks.www }}
        mkdir -p /srv/www

    - name: Configure Corosync
      ansible.builtin.template: {src: corosync.conf.j2, dest: /etc/corosync/corosync.conf}

    - name: Write the resources
      ansible.builtin.template: {src: cib.xml.j2, dest: /root/cib.xml, mode: "0600"}

    - name: Start the cluster, and leave the network to NetworkManager
      ansible.builtin.shell: systemctl enable --now corosync pacemaker && touch /etc/cloud/cloud-init.disabled

    - name: Load the resources
      run_once: true
      ansible.builtin.shell: |
        timeout 90 sh -c 'until timeout -s KILL 5 crmadmin --dc_lookup | grep ": el"; do sleep 2; done'
        cibadmin --replace --scope configuration --xml-file /root/cib.xml
