# Sourced by .ci/run: sets up a machine that differs from a maintainer's, for the README's two commands.
#
# The source has no .git and a space in its path. The user is ordinary, and has no git, Java or Docker engine.

newcomer_python=3.15
newcomer_id=54321 # needs no account
newcomer=

# as_newcomer COMMAND...
as_newcomer() {
  local as_user=()
  [[ $(id -u) != 0 ]] || as_user=(setpriv --reuid "$newcomer_id" --regid "$newcomer_id" --clear-groups)
  (
    cd "$newcomer/home/source archive"
    unset JAVA_HOME USER LOGNAME "${!XDG_@}"
    export TMPDIR=$newcomer/tmp
    without_docker "${as_user[@]}" env HOME="$newcomer/home" PATH="$newcomer/bin" "$@"
  )
}

# copy_source DIRECTORY: includes changes that are not committed.
copy_source() {
  mkdir -p "$1"
  tar --create --exclude .git --exclude-from <(sed 's#/$##; s#^/#./#' .gitignore) . | tar --extract --directory "$1"
}

link_system_programs() {
  mkdir --mode 755 "$newcomer/bin"
  ln --symbolic --force /usr/bin/* "$newcomer/bin"
  rm -f "$newcomer"/bin/{git,java,mvn,docker,python}*
}

# use_python PROGRAM: fails unless the newcomer can create a virtual environment with it.
use_python() {
  local program
  program=$("$1" -c 'import os, sys; print(os.path.realpath(sys.executable))' 2>/dev/null) || return 1
  as_newcomer "$program" -c 'import venv, ensurepip' 2>/dev/null || return 1
  printf '#!/bin/sh\nexec %q "$@"\n' "$program" >"$newcomer/bin/python3"
  chmod 755 "$newcomer/bin/python3"
}

install_newcomer_python() {
  if use_python "python$newcomer_python"; then return 0; fi
  if have micromamba && create_python "$newcomer/python" "$newcomer_python"; then
    chmod -R a+rX "$newcomer/python"
    if use_python "$newcomer/python/bin/python"; then return 0; fi
  fi
  echo ".ci/run: no Python $newcomer_python is accessible to an ordinary user" >&2
  echo "  -> install micromamba, or such a Python outside root's home directory" >&2
  exit 2
}

# The directory is outside the checkout, which only its owner may be able to read.
set_up_newcomer() {
  newcomer=$(mktemp -d)
  chmod 755 "$newcomer"
  mkdir --mode 1777 "$newcomer/tmp"
  copy_source "$newcomer/home/source archive"
  [[ $(id -u) != 0 ]] || chown --recursive "$newcomer_id:$newcomer_id" "$newcomer/home"
  link_system_programs
  install_newcomer_python
}

# The demo and then the README's selector, which must pass its check.
demo_as_newcomer() {
  local check output project=$newcomer/home/selector
  as_newcomer make demo || return
  as_newcomer mkdir "$project"
  awk '/^```$/ && inside { exit } inside; /^```python title="conftest.py"/ { inside = 1 }' README.md >"$project/conftest.py"
  read -ra check < <(sed -n 's/^    \(kcontroller plugins check .*\)/\1/p' README.md)
  output=$(as_newcomer env --chdir "$project" "$newcomer/home/source archive/.venv/bin/${check[0]}" "${check[@]:1}" 2>&1) || true
  if grep -q '^0 of [0-9]* rules failed on ' <<<"$output"; then return 0; fi
  echo "$output"
  return 1
}

remove_newcomer() {
  [[ -z $newcomer ]] || rm -rf --one-file-system "$newcomer"
}
