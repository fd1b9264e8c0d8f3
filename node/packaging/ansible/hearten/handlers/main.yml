- name: Reload Hearten
  ansible.builtin.systemd:
    name: hearten
    state: reloaded
