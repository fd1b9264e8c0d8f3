- hosts: all
  gather_facts: false
  vars:
    ansible_python_interpreter: /usr/bin/python3
    ansible_pipelining: true
  roles:
    - role: hearten
      hearten_package: 1.deb
      hearten_join_options: [--advertise, "127.0.0.1:4327"]
      hearten_labels: { role: web, rack: 7 }
      hearten_secrets: db = "hunter2"
