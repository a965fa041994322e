"""Reads a page of metrics in Prometheus's format."""

import sys
from typing import Dict, Tuple

sys.path.append("/usr/lib/python3/dist-packages")  # Only Debian's own Python looks there.
from prometheus_client.parser import text_string_to_metric_families  # noqa: E402

PREFIX = "clusterkit_"

Labels = Tuple[Tuple[str, str], ...]


class Metrics:
    """A page of metrics. The parser is lenient, so the conventions are asserted here."""

    def __init__(self, text: str) -> None:
        self.types: Dict[str, str] = {}
        self.samples: Dict[Tuple[str, Labels], float] = {}
        assert text.endswith("\n")
        for family in text_string_to_metric_families(text):
            name = family.name + ("_total" if family.type == "counter" else "")
            assert name not in self.types, f"{name} comes twice"
            assert family.type in ("counter", "gauge", "histogram") and family.documentation, name
            assert f"# TYPE {name} {family.type}\n" in text, f"{name} has another name"
            assert name.endswith("_total") == (family.type == "counter"), name
            self.types[name] = family.type
            for sample in family.samples:
                key = (sample.name, tuple(sorted(sample.labels.items())))
                assert key not in self.samples, f"{key} comes twice"
                assert family.type == "gauge" or sample.value >= 0, sample
                self.samples[key] = sample.value
        self._check_histograms()

    def value(self, name: str, **labels: str) -> float:
        return self.samples[(PREFIX + name, tuple(sorted(labels.items())))]

    def sum(self, name: str) -> float:
        return sum(value for (n, _), value in self.samples.items() if n == PREFIX + name)

    def _check_histograms(self) -> None:
        for family in (name for name, kind in self.types.items() if kind == "histogram"):
            buckets = [(dict(labels)["le"], value) for (name, labels), value in self.samples.items()
                       if name == family + "_bucket"]
            bounds = [float(bound) for bound, _ in buckets]
            counts = [value for _, value in buckets]
            if not buckets or buckets[-1][0] != "+Inf":
                raise ValueError(f"{family}: no bucket +Inf at the end")
            if bounds != sorted(set(bounds)) or counts != sorted(counts):
                raise ValueError(f"{family}: buckets do not ascend")
            if counts[-1] != self.samples[(family + "_count", ())]:
                raise ValueError(f"{family}: count is not that of all buckets")
            self.samples[(family + "_sum", ())]  # KeyError: missing
