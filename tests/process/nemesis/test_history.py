#!/usr/bin/env python3
"""The judge of run.py notices doctored histories. CHECK_HISTORY names the checker."""

import os
import pathlib
import tempfile
import unittest

from history import History

BUILT = pathlib.Path(__file__).resolve().parents[3] / "build/release/bin/check_history"


class HistoryTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.history = History(pathlib.Path(directory.name) / "history.log")
        self.addCleanup(self.history.close)

    def note(self, command, slot, called, ended, how, count="", timed=True):
        self.history.end(ended, how, self.history.call(called, command, slot, timed), count)


class Answers(HistoryTest):
    def wrong_slots(self, calls):
        """The calls follow each other in slot 7, beside sound ones in slot 8."""
        for n, call in enumerate(calls.split(", ")):
            command, outcome = call.split()
            self.note(command, 7, n, n, *(("return", outcome) if outcome.isdigit() else (outcome,)))
            self.note("INCR", 8, n, n, "return", n + 1)
        self.history.close()
        found = self.history.violations(os.environ.get("CHECK_HISTORY", BUILT))
        return [line.partition(":")[0] for line in found]

    def test_writes_of_unknown_outcome_may_count_late_or_never(self):
        self.assertEqual(self.wrong_slots(
            "INCR 1, INCR unknown, INCR unknown, INCR refuse, GET 1, INCR 3, GET 3"), [])

    def test_a_lost_write_is_found(self):
        self.assertEqual(self.wrong_slots("INCR 1, INCR 2, INCR 2, GET 2"), ["slot 7"])

    def test_a_lost_last_write_is_found(self):
        self.assertEqual(self.wrong_slots("INCR 1, INCR 2, GET 1"), ["slot 7"])

    def test_a_stale_read_is_found_though_the_last_count_is_right(self):
        self.assertEqual(self.wrong_slots("INCR 1, INCR 2, GET 1, GET 2"), ["slot 7"])

    def test_a_write_that_counts_twice_is_found(self):
        self.assertEqual(self.wrong_slots("INCR 1, INCR 3, GET 3"), ["slot 7"])

    def test_a_write_of_unknown_outcome_that_counts_twice_is_found(self):
        self.assertEqual(self.wrong_slots("INCR 1, INCR unknown, GET 3"), ["slot 7"])

    def test_a_refused_write_that_counts_is_found(self):
        self.assertEqual(self.wrong_slots("INCR 1, INCR refuse, GET 2"), ["slot 7"])

    def test_a_checker_that_fails_without_a_word_passes_nothing(self):
        self.history.close()
        self.assertEqual(self.history.violations("false"), ["false ended with 1: "])


class Waits(HistoryTest):
    def test_only_an_answer_to_the_same_request_ends_a_wait(self):
        self.note("INCR", 7, 1, 2, "refuse")
        self.note("GET", 7, 2, 3, "return", 0)
        self.note("INCR", 7, 3, 4, "unknown")
        self.note("INCR", 7, 5, 9, "return", 1)
        self.assertEqual(self.history.pauses(0, 20), {7: 8})
        self.assertEqual(self.history.pauses(4, 6), {7: 2})
        self.assertEqual(self.history.pauses(10, 20), {})

    def test_a_call_that_never_ends_is_a_pause(self):
        self.history.call(1, "INCR", 7)
        self.history.call(1, "INCR", 8, timed=False)
        self.assertEqual(self.history.pauses(0, 20), {7: 19})

    def test_a_slot_is_served_only_by_an_answer_to_a_new_call(self):
        self.note("INCR", 1, 4, 6, "return", 1)
        self.note("INCR", 2, 6, 7, "refuse")
        self.note("GET", 3, 7, 8, "return", 0)
        self.note("INCR", 4, 8, 9, "return", 1)
        self.assertEqual(self.history.unserved("INCR", range(5), since=5), [0, 1, 2, 3])


if __name__ == "__main__":
    unittest.main()
