"""The scenarios that CI plays, and a test of each of the ledger's checks."""

import itertools
import random
import unittest

import run
import plans
from ledger import Delivery, Ledger, Message, Promises

FIRST, SECOND = Message(1, 10), Message(2, 10)


class Checks(unittest.TestCase):
    def ledger(self, **promises):
        """Returns a ledger with two confirmed messages."""
        ledger = Ledger(Promises(**promises))
        for message in (FIRST, SECOND):
            ledger.sent(message)
            ledger.confirmed(message)
        return ledger

    def deliver(self, ledger, *messages, redelivered=False):
        deliveries = [Delivery(one.body, one.note, redelivered) for one in messages]
        for delivery in deliveries:
            ledger.delivered(delivery, 0, ledger.now())
        return deliveries

    def finds(self, ledger, text, left=None):
        ledger.close(left or {})
        self.assertEqual([text], [fault.partition(":")[0] for fault in ledger.faults])

    def test_all_is_well(self):
        ledger = self.ledger()
        self.deliver(ledger, FIRST, SECOND)
        self.assertEqual(({"delivered": 2}, []), (ledger.close({}), ledger.faults))

    def test_a_message_is_lost_or_stuck(self):
        for left, text in (({}, "message 2 is lost"), ({SECOND.body: "q"}, "message 2 is stuck")):
            ledger = self.ledger()
            self.deliver(ledger, FIRST)
            self.finds(ledger, text, left)

    def test_exemptions_are_limited(self):
        ledger = self.ledger()
        self.deliver(ledger, FIRST)
        ledger.in_doubt = 1
        self.finds(ledger, "too few messages are accounted for")

    def test_a_request_without_a_reply_does_not_explain_an_earlier_loss(self):
        ledger = self.ledger()
        self.deliver(ledger, SECOND)
        ledger.doubt(1)
        self.finds(ledger, "message 1 is lost")

    def test_without_a_failure_most_messages_come_once(self):
        ledger = self.ledger(makes_no_copies=False, makes_few_copies=True)
        self.deliver(ledger, FIRST, FIRST, SECOND, SECOND)
        self.finds(ledger, "2 messages have come again, although nothing has failed")

    def test_order(self):
        ledger = self.ledger()
        self.deliver(ledger, SECOND, FIRST)
        self.finds(ledger, "message 1 has come after 2")

    def test_a_changed_body_or_header(self):
        ledger = self.ledger()
        self.deliver(ledger, FIRST, SECOND, Message(2, 20))
        self.finds(ledger, "a message that nobody has sent has appeared")
        ledger = self.ledger()
        self.deliver(ledger, FIRST)
        ledger.delivered(Delivery(SECOND.body, "other"), 0, ledger.now())
        self.finds(ledger, "message 2 has the note 'other'")

    def test_a_message_repeats_only_until_it_is_settled(self):
        ledger = self.ledger(keeps_acks=False)
        self.deliver(ledger, FIRST, SECOND)
        ledger.settled(self.deliver(ledger, FIRST, redelivered=True))
        self.assertEqual([], ledger.faults)
        self.deliver(ledger, FIRST, redelivered=True)
        self.finds(ledger, "message 1 has come again")

    def test_a_purged_message_is_back(self):
        ledger = self.ledger()
        ledger.removed([FIRST], "a purge", may_return=False)
        self.deliver(ledger, FIRST, SECOND)
        self.finds(ledger, "message 1 is back")

    def test_a_backup_may_lack_only_what_was_delivered(self):
        ledger = self.ledger()
        began_at = ledger.now()
        self.deliver(ledger, FIRST)
        ended_at = ledger.now()
        self.deliver(ledger, SECOND)
        ledger.check_backup(began_at, ended_at, [])
        self.finds(ledger, "message 2 is missing from the backup")

    def test_a_queue_has_a_ledger_of_its_own(self):
        ledger = Ledger(Promises())
        other = ledger.split_off("old", Promises())
        found = {FIRST.body: "old", SECOND.body: "new"}
        self.assertEqual({SECOND.body: "new"}, ledger.own_part(found))
        other.sent(FIRST)
        other.confirmed(FIRST)
        other.close(other.own_part(found))
        self.finds(ledger, "message 1 is stuck")


class Plans(unittest.TestCase):
    def test_one_round_meets_every_pair(self):
        met = set()
        for plan in itertools.islice(plans.covering_plans(random.Random(1), {}), run.ROUND):
            self.assertTrue(plans.is_possible(plan), plan)
            met |= plans.pairs_of(plan)
        self.assertEqual(plans.all_pairs(), met)

    def test_a_plan_shrinks_to_the_rows_that_matter(self):
        plan = plans.parse("in=stomp out=sqs queue=quorum place=replicated rule=ttl mover=shovel "
                           "backlog=old event=repair".split())
        self.assertEqual(plans.SIMPLEST | {"place": "replicated", "event": "repair"},
                         plans.shrink(plan, lambda one: one["event"] == "repair"))
        self.assertEqual(plans.SIMPLEST | {"mover": "shovel"},
                         plans.shrink(plan, lambda one: one["mover"] == "shovel"))


class Sample(unittest.TestCase):
    """Together these have every way in and out, event and mover, but not waiting-dead-letters."""

    def play(self, seed, text):
        outcome = run.play(plans.SIMPLEST | plans.parse(text.split()), seed)
        self.assertFalse(outcome.faults, "\n" + run.summary_of(outcome.faults))

    def test_the_embedded_client_through_a_power_cut(self):
        self.play(1, "in=embedded out=embedded rule=purge mover=results event=power-cut")

    def test_the_client_through_a_failover(self):
        self.play(3, "in=client out=client queue=deduplicating place=replicated event=kill")

    def test_confirms_through_a_rolling_restart(self):
        self.play(1, "place=replicated event=rolling-restart")

    def test_qos_2_through_a_rolling_restart(self):
        self.play(1, "in=mqtt-qos2 out=mqtt-qos2 place=replicated event=rolling-restart")

    def test_a_worker_s_transactions_while_the_node_of_its_results_is_down(self):
        self.play(2, "place=remote mover=results event=stop")

    def test_a_worker_s_transactions_while_the_queue_of_its_results_is_full(self):
        self.play(1, "mover=rejected-results event=alarm-and-stop")

    def test_a_polling_worker_s_results_go_to_a_node_that_hangs(self):
        self.play(2, "place=remote mover=polled-results event=hang-and-kill")

    def test_a_rejected_job_is_published_again(self):
        self.play(1, "queue=one-at-a-time place=two-shards mover=rejected-job")

    def test_qos_2_and_moves_to_a_full_queue_through_a_long_alarm(self):
        self.play(1, "in=mqtt-qos2 mover=rejected-move event=long-alarm")

    def test_a_shovel_to_a_queue(self):
        self.play(1, "mover=queue-shovel")

    def test_confirms_while_the_disk_stalls(self):
        self.play(1, "backlog=old event=stall-and-power-cut")
        self.play(1, "in=transactions event=stall-and-power-cut")

    def test_confirms_while_the_followers_disks_stall(self):
        self.play(1, "place=replicated event=stall-and-power-cut")

    def test_requests_that_another_node_never_reads(self):
        self.play(2, "place=remote event=hang-and-kill")
        self.play(2, "place=remote mover=expiry event=hang-and-kill")

    def test_deletions_as_empty_through_a_failover(self):
        self.play(1, "place=replicated backlog=deleted event=hang-and-kill")

    def test_scripts_that_await_no_replies(self):
        self.play(1, "place=replicated backlog=scripts event=stop")
        self.play(1, "place=replicated backlog=backend-scripts event=kill")
        self.play(1, "place=two-shards backlog=scripts event=repair")

    def test_a_shovel_loses_its_destination(self):
        self.play(1, "mover=remote-shovel event=hang-and-kill")

    def test_a_backup_of_a_follower(self):
        self.play(3, "place=replicated event=backup")

    def test_a_full_queue_rejects_messages(self):
        self.play(1, "in=mqtt-qos1 queue=reject-publish")
        self.play(1, "mover=rejected-shovel")
        self.play(1, "mover=delays event=maintenance")

    def test_a_backup_of_one_node(self):
        self.play(1, "backlog=old event=backup")

    def test_a_backup_of_expiring_messages(self):
        self.play(3, "out=transactions place=two-shards mover=expiry event=backup")

    def test_a_redrive_into_a_deduplicating_queue(self):
        self.play(1, "in=sqs out=sqs queue=deduplicating mover=redrive event=kill")

    def test_delays_through_a_partition(self):
        self.play(1, "in=stomp out=stomp queue=quorum place=two-shards mover=delays "
                     "event=partition")

    def test_dead_letters_through_a_repair(self):
        self.play(1, "in=transactions queue=priority place=two-shards mover=dead-letters "
                     "backlog=old event=repair")

    def test_a_shovel_through_an_upgrade(self):
        self.play(1, "in=mqtt-qos1 out=mqtt-qos1 rule=limit mover=shovel event=upgrade")

    def test_moves_while_a_node_hangs(self):
        self.play(1, "in=http out=http place=remote rule=deletion mover=move event=hang")

    def test_retries_during_an_alarm(self):
        self.play(2, "queue=reject-publish rule=ttl mover=retries event=alarm")

    def test_parking_through_a_power_cut(self):
        self.play(2, "queue=stream mover=parking event=power-cut")

    def test_federation(self):
        self.play(1, "queue=lifetimes mover=federated-exchange event=stop")
        self.play(1, "queue=single-active-consumer mover=federated-queue event=policy")

    def test_a_drain_through_a_kill(self):
        self.play(1, "queue=delivery-limit mover=drain event=kill")

    def test_a_drain_between_brokers_that_have_mqtt_sessions(self):
        self.play(1, "in=mqtt-qos1 out=mqtt-qos1 mover=drain")

    def test_round_trips_through_a_deduplicating_queue(self):
        self.play(1, "queue=one-at-a-time mover=next-job")
        self.play(1, "queue=deduplicating place=two-shards mover=move-back")
        for mover in ("sqs-move-back", "shovel-back", "federation-back"):
            self.play(1, f"queue=deduplicating mover={mover}")
