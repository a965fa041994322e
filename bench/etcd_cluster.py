"""How the benchmarks start etcd, with its defaults."""

from typing import NamedTuple, Sequence


class Member(NamedTuple):
    host: str
    client_port: int = 2379
    peer_port: int = 2380

    @property
    def name(self) -> str:
        return f"{self.host}-{self.client_port}"

    @property
    def peer_url(self) -> str:
        return f"http://{self.host}:{self.peer_port}"


def command(program: str, member: Member, members: Sequence[Member]) -> list[str]:
    """The member keeps its data in a folder of its own, within the working directory."""
    client, peer = f"http://{member.host}:{member.client_port}", member.peer_url
    return [program, f"--name={member.name}", f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            "--pre-vote",  # The default from release 3.5 on.
            "--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in members)]
