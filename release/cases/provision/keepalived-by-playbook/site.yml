# Two web servers behind one address. Nothing in this playbook is specific to Fenceline.
- name: Web servers with a floating address
  hosts: web
  become: true
  tasks:
    - name: Install nginx and keepalived
      ansible.builtin.apt:
        name: [nginx-light, keepalived, curl]
        install_recommends: false
        update_cache: true

    - name: Configure keepalived
      ansible.builtin.template:
        src: keepalived.conf.j2
        dest: /etc/keepalived/keepalived.conf
        mode: "0644"

    - name: Start keepalived
      ansible.builtin.service:
        name: keepalived
        state: restarted
        enabled: true
