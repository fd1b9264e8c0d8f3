- name: Copy the package
  ansible.builtin.copy:
    src: "{{ hearten_package }}"
    dest: /var/cache/hearten.deb
    mode: "0644"

- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/hearten.deb

# The token is read from standard input, because all users of a host can see arguments.
- name: Join the mesh
  ansible.builtin.command:
    argv: "{{ ['hearten', 'join', '-', '--name', hearten_name] + hearten_join_options }}"
    stdin: "{{ hearten_token }}"
    creates: /var/lib/hearten/hearten.toml
  no_log: true
  register: hearten_join
  failed_when: false

- name: Show why the host could not join
  ansible.builtin.fail:
    msg: "Check hearten_token. {{ hearten_join.stderr | default('') }}"
  when: hearten_join.rc | default(1) != 0

- name: Set the labels
  ansible.builtin.lineinfile:
    path: /var/lib/hearten/hearten.toml
    regexp: '^labels\s*='
    firstmatch: true
    insertbefore: BOF
    line: >-
      labels = { {% for key, value in hearten_labels | dictsort -%}
      {{ key }} = {{ value | string | to_json }}{{ '' if loop.last else ',' }} {% endfor %}}
  when: hearten_labels is not none
  notify: Reload Hearten

- name: Write the secrets
  ansible.builtin.copy:
    content: "{{ hearten_secrets }}"
    dest: /var/lib/hearten/secrets.toml
    mode: "0600"
  no_log: true
  when: hearten_secrets is not none

- name: Start the agent
  ansible.builtin.systemd:
    name: hearten
    enabled: true
    state: started
