# Installs, upgrades or downgrades the package `package_name` from `package_file`, a path on the control node.
# A change of version restarts a running service.
- name: Detect the package manager
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", pkg_mgr]

- name: Install the package in the host's format
  vars:
    # Inventories use this variable in logagent_package and logstore_package.
    package_format: "{{ 'deb' if ansible_facts.pkg_mgr == 'apt' else 'rpm' }}"
    package_upload: /var/cache/{{ package_name }}.{{ package_format }}
  block:
    - name: Check the format of the package
      ansible.builtin.assert:
        that: package_file.endswith('.rpm') == (package_format == 'rpm')
        fail_msg: Cannot install {{ package_file }} on this host. Set {{ package_name }}_package to a .{{ package_format }} file.
        quiet: true

    - name: Upload the package
      ansible.builtin.copy:
        src: "{{ package_file }}"
        dest: "{{ package_upload }}"
        mode: "0644"

    - name: Install the deb
      ansible.builtin.apt:
        deb: "{{ package_upload }}"
        allow_downgrade: true
      when: package_format == 'deb'

    - name: Compare the rpm with the installed version
      ansible.builtin.shell: rpm --query "$(rpm --query --package {{ package_upload }})"
      register: installed_rpm
      check_mode: false
      changed_when: false
      failed_when: false
      when: package_format == 'rpm'

    # rpm is the same on RHEL, Fedora and SUSE, whereas ansible-core 2.14 has no module for dnf5 or zypper.
    - name: Install the rpm
      ansible.builtin.command: rpm --upgrade --oldpackage {{ package_upload }}
      when: package_format == 'rpm' and installed_rpm.rc != 0
