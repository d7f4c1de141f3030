# Restarts the members one by one. With careful=false, it does not check their health.
- name: Restart etcd
  hosts: etcd
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - name: Wait until all members are healthy
      ansible.builtin.command: etcdctl endpoint health --cluster --command-timeout=1s
      delegate_to: localhost
      become: false
      register: health
      until: health.rc == 0
      retries: 30
      delay: 1
      changed_when: false
      when: careful | bool
    - name: Restart etcd
      ansible.builtin.service: {name: etcd, state: restarted}
