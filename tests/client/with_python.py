"""The Python client of this tree, for tests."""

import built  # noqa: F401
import python_client

python_client.prepare()

import clusterkit  # noqa: E402

__all__ = ["clusterkit"]
