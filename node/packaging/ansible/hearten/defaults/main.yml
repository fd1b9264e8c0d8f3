# The Debian package, on the machine that runs Ansible.
hearten_package: hearten.deb

# From `hearten token create --uses NUMBER`. Only hosts that are in no mesh yet need it.
hearten_token: ""

# The name, and further options of `hearten join`. They only apply when the host joins.
hearten_name: "{{ inventory_hostname_short }}"
hearten_join_options: []

# Replaces the labels in hearten.toml, for example with { role: web, zone: a }. Default: no change.
hearten_labels: null

# The text of secrets.toml. Keep it in Ansible Vault. Default: no change.
hearten_secrets: null
