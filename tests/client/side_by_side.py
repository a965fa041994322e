"""Runs tests that mostly wait, and share nothing, at the same time."""

import concurrent.futures
import unittest


class SideBySide(unittest.TestSuite):
    """Of single test cases, whose classes have no fixture."""

    def __init__(self, tests, width):
        super().__init__(tests)
        self.width = width

    def run(self, result, debug=False):
        def run_alone(test):
            test.run(own := unittest.TestResult())
            return own
        with concurrent.futures.ThreadPoolExecutor(self.width) as threads:
            for own in threads.map(run_alone, list(self)):
                result.testsRun += own.testsRun
                result.failures += own.failures
                result.errors += own.errors
                result.skipped += own.skipped
        return result


def side_by_side(suites, kind, width):
    """For load_tests(): `width` tests of this class run together, then the others singly."""
    tests = [test for suite in suites for test in suite]
    together = SideBySide([test for test in tests if isinstance(test, kind)], width)
    return unittest.TestSuite([together, *(test for test in tests if not isinstance(test, kind))])
