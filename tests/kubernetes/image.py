#!/usr/bin/env python3
"""Makes an OCI archive from local files, with the settings of examples/deploy/Dockerfile.

  image.py pause OUT.tar
  image.py PROGRAM OUT.tar BIN
"""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile

TOOLS = ["sh", "sleep", "ls", "cat", "rm", "mv", "ln", "date", "head", "find"]  # Of Debian's image.
SETTINGS = {"Entrypoint": ["program"], "User": "10001:10001", "WorkingDir": "/data",
            "Env": ["PATH=/usr/local/bin:/bin", "CLUSTER_PEM=/tls/cluster.pem",
                    "CLIENT_PEM=/tls/clients.pem"]}
PAUSE = {"Entrypoint": ["/bin/sleep", "infinity"], "User": "65535:65535"}


def add(archive, name, data=None, owner=0):
    """Without data, the entry is a folder."""
    entry = tarfile.TarInfo(name.lstrip("/"))
    entry.mode, entry.uid, entry.gid, entry.size = 0o755, owner, owner, len(data or b"")
    entry.type = tarfile.DIRTYPE if data is None else tarfile.REGTYPE
    archive.addfile(entry, None if data is None else io.BytesIO(data))


def layer_of(programs):
    """`programs` maps a path in the image to a local one. Their libraries come along."""
    files = dict(programs)
    for source in programs.values():
        needs = subprocess.check_output(["ldd", source], text=True)
        for library in re.findall(r"(/\S+) \(0x", needs):
            inside = library if "/ld-linux" in library else "/usr/lib/" + os.path.basename(library)
            files[inside] = library
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as archive:
        add(archive, "etc/passwd", b"root:x:0:0::/root:/bin/sh\n")
        add(archive, "etc/group", b"root:x:0:\n")
        add(archive, "etc/nsswitch.conf", b"hosts: files dns\n")
        add(archive, "data", owner=10001)
        for inside, source in files.items():
            with open(source, "rb") as file:
                add(archive, inside, file.read())
    return layer.getvalue()


def main(program, out, folder=None):
    programs = {f"/bin/{name}": shutil.which(name) for name in (TOOLS if folder else ["sleep"])}
    if folder:
        programs["/usr/local/bin/program"] = os.path.join(folder, program)
        programs["/usr/local/bin/clusterkit-ctl"] = os.path.join(folder, "clusterkit-ctl")
    with tarfile.open(out, "w") as archive:
        def blob(kind, content):
            data = content if isinstance(content, bytes) else json.dumps(content).encode()
            digest = hashlib.sha256(data).hexdigest()
            add(archive, f"blobs/sha256/{digest}", data)
            return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}",
                    "size": len(data)}
        layer = blob("layer.v1.tar", layer_of(programs))
        config = blob("config.v1+json", {
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
            "os": "linux", "config": SETTINGS if folder else PAUSE,
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]}})
        manifest = blob("manifest.v1+json", {
            "schemaVersion": 2, "config": config, "layers": [layer],
            "mediaType": "application/vnd.oci.image.manifest.v1+json"})
        name = f"docker.io/library/{program.replace('_', '-')}:latest"
        manifest["annotations"] = {"io.containerd.image.name": name}
        index = {"schemaVersion": 2, "manifests": [manifest]}
        add(archive, "index.json", json.dumps(index).encode())
        add(archive, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
