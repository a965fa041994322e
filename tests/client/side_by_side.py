"""Runs tests that mostly wait, and share nothing, at the same time."""

import concurrent.futures
import unittest


class SideBySide(unittest.TestSuite):
    """Of single test cases, whose classes have no fixture."""

    def run(self, result, debug=False):
        def run_alone(test):
            test.run(own := unittest.TestResult())
            return own
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            for own in threads.map(run_alone, list(self)):
                result.testsRun += own.testsRun
                result.failures += own.failures
                result.errors += own.errors
                result.skipped += own.skipped
        return result


def side_by_side(suites, kind):
    """For load_tests(): the tests of this class run together, and then the others one by one."""
    tests = [test for suite in suites for test in suite]
    return unittest.TestSuite([SideBySide(test for test in tests if isinstance(test, kind)),
                               *(test for test in tests if not isinstance(test, kind))])
