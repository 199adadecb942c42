"""The search for the epoch of a Kafka replica's last record. The built-in epoch cache follows Kafka's rules."""

from itertools import product

import pytest

from pytest_kcontroller.broker.log.epochs import UNDEFINED, LeaderEpochCache
from pytest_kcontroller.controller.kafka_log_ends import EpochSearch, with_inferred_epochs
from pytest_kcontroller.model.election import LogEnd
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import DivergingEpoch, FetchedPartition


def response(error=ErrorCode.NONE, **fields):
    return FetchedPartition(partition_index=0, error_code=error, high_watermark=0, records=b"", **fields)


def find(starts, listed_end, current_end, log_start=0, leader_epoch=5):
    cache = LeaderEpochCache()
    for epoch, offset in starts.items():
        cache.assign(epoch, offset)
    search = EpochSearch(listed_end, leader_epoch)
    while not search.is_done:
        epoch, offset = cache.end_offset_for(search.guess, current_end)
        error = ErrorCode.OFFSET_OUT_OF_RANGE if offset == UNDEFINED else ErrorCode.NONE
        diverging = DivergingEpoch(epoch=epoch, end_offset=offset)
        assert search.narrow(response(error, diverging_epoch=diverging, log_start_offset=log_start))
    return search.result


@pytest.mark.parametrize("leader_epoch", [5, 6, 1000])
def test_every_log_of_six_epochs(leader_epoch):
    for sizes in product([None, 0, 2], repeat=6):  # the replica missed the epoch, led it without records, or has two
        starts = {}
        records = []
        for epoch, size in enumerate(sizes):
            if size is not None:
                starts[epoch] = len(records)
                records += [epoch] * size
        end = len(records)
        assert find(starts, end, end, leader_epoch=leader_epoch) == (max(records, default=-1), end)


def test_a_log_that_grows_or_is_truncated_meanwhile():
    assert find({1: 0, 4: 7}, listed_end=5, current_end=9) == (1, 5)
    assert find({1: 0, 3: 2}, listed_end=9, current_end=4) == (3, 4)
    assert find({1: 0, 3: 4}, listed_end=9, current_end=4) == (1, 4)
    assert find({3: 0}, listed_end=9, current_end=0) == (-1, 0)


@pytest.mark.parametrize("log_start", [6, 7])
def test_deleted_records_do_not_lower_the_epoch(log_start):
    assert find({3: log_start}, 7, 7, log_start) == (3, 7)


def test_an_error_gives_no_result():
    assert not EpochSearch(7, 5).narrow(response(ErrorCode.KAFKA_STORAGE_ERROR))
    assert not EpochSearch(7, 5).narrow(response(diverging_epoch=None))


def test_a_log_without_epochs_outranks_only_the_shorter_logs():
    ends = {0: LogEnd(1, 2), 1: LogEnd(-1, 6), 2: LogEnd(3, 7), 3: LogEnd(-1, 0)}

    assert with_inferred_epochs(ends) == ends | {1: LogEnd(1, 6)}


def test_epoch_0_is_not_taken_for_a_missing_epoch():
    ends = {0: LogEnd(0, 9), 1: LogEnd(3, 7)}
    assert with_inferred_epochs(ends) == ends
