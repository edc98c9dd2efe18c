//! The scenarios of two public suites, each with the test of its behaviour, or the reason why it does not apply.
//!
//! # `restatedev/sdk-test-suite`
//!
//! 32 of its 41 test functions have a test here.
//!
//! | class | functions | test or reason |
//! |---|---|---|
//! | `CallOrdering` | 1 | `calls_and_messages_arrive_once_and_in_order_across_restarts` |
//! | `Cancellation` | 2 | `a_cancellation_reaches_children_which_compensate_first` |
//! | `Combinators`: a signal or a timeout | 2 | `a_wait_that_times_out_takes_no_signal` |
//! | `Combinators`: the first success | 1 | `the_first_success_of_many_can_be_awaited` |
//! | `Custom` | 1 | Runs commands that an SDK supplies, and has no behaviour of its own. |
//! | `Ingress` | 2 | A run takes typed input. Headers and raw bodies belong to routes. |
//! | `KillInvocation` | 1 | `a_terminated_run_compensates_nothing_and_its_children_are_cancelled` |
//! | `KillRuntime`, `StopRuntime` | 2 | `calls_and_messages_arrive_once_and_in_order_across_restarts` |
//! | `NonDeterminismErrors` | 1 | `code_that_takes_another_path_is_parked` |
//! | `ProxyRequestSigning` | 1 | The function runs in the node, so there is no request to sign. |
//! | `RunFlush` | 1 | `calls_and_messages_arrive_once_and_in_order_across_restarts` |
//! | `RunRetry` | 3 | `each_end_of_a_job_is_reported_once` |
//! | `ServiceToServiceCommunication`: call, message | 2 | `calls_and_messages_arrive_once_and_in_order_across_restarts` |
//! | `ServiceToServiceCommunication`: with a key | 2 | `a_repeated_start_changes_nothing_and_another_input_is_refused` |
//! | `ServiceToServiceCommunication`: with a delay | 1 | `calls_and_messages_arrive_once_and_in_order_across_restarts` |
//! | `Sleep`, `SleepWithFailures` | 4 | `sleeps_end_at_their_times_across_restarts` |
//! | `State`: add, add by message | 2 | `replies_refusals_and_answers_come_back_once_and_in_order` |
//! | `State`: clear all | 1 | `a_deletion_leaves_only_the_offsets_of_streams` |
//! | `UserErrors`: of a handler, repeated, passed on | 3 | `a_refusal_reaches_the_client_whole_and_compensations_run_last_to_first` |
//! | `UserErrors`: of a side effect | 1 | `a_run_sees_the_last_error_of_an_activity_and_its_client_does_not` |
//! | `UserErrors`: eventual success | 1 | `each_end_of_a_job_is_reported_once` |
//! | `UserErrors`: with metadata | 4 | A problem has a code and a sentence. Only the caller of an actor gets the fields of a refusal. |
//! | `UserErrors`: state outlasts a failure | 1 | By design, a refusal changes nothing. |
//! | `WorkflowAPI` | 1 | `a_repeated_start_changes_nothing_and_another_input_is_refused` |
//!
//! # `temporalio/features`
//!
//! 29 of the 37 features in five of its folders have a test here.
//!
//! | folder | features | test or reason |
//! |---|---|---|
//! | `activity` | `basic_no_workflow_timeout` | `calls_and_messages_arrive_once_and_in_order_across_restarts` |
//! | `activity` | `cancel_abandon`, `cancel_try_cancel` | `a_dropped_activity_is_cancelled_at_once_and_a_spawned_one_goes_on` |
//! | `activity` | `cancel_wait_cancel` | `a_run_can_wait_for_the_outcome_of_a_step_that_it_cancels` |
//! | `activity` | `heartbeating` | An attempt has one timeout, and no checkpoint. Split long work into steps. |
//! | `activity` | `retry_on_error` | `a_run_sees_the_last_error_of_an_activity_and_its_client_does_not` |
//! | `activity` | `running_concurrently` | `activities_run_at_the_same_time_and_keep_their_order` |
//! | `activity` | `shutdown` | `an_attempt_that_a_drained_node_returns_costs_nothing_and_may_have_had_an_effect` |
//! | `activity` | `standalone` | `each_end_of_a_job_is_reported_once` |
//! | `child_workflow` | `cancel_abandon`, `cancel_try_cancel`, `throws_on_timeout` | `a_timeout_cancels_a_child_but_not_a_run_that_was_only_awaited` |
//! | `child_workflow` | `cancel_wait_completed`, `cancel_wait_requested` | `a_parent_can_wait_for_the_end_of_a_child_that_it_cancels` |
//! | `child_workflow` | `handle` | A child is addressed by its key. |
//! | `child_workflow` | `result`, `retry`, `signal`, `throws_on_execute` | `a_parent_signals_its_children_and_retries_those_that_fail` |
//! | `child_workflow` | `start` | `a_run_starts_and_signals_another_which_then_runs_an_activity` |
//! | `child_workflow` | `throws_on_start`, `throws_on_termination` | `a_second_start_with_another_input_fails_and_a_terminated_child_is_reported` |
//! | `continue_as_new` | `continue_as_same` | `a_run_continues_with_an_empty_journal_and_without_its_open_steps` |
//! | `continue_as_new` | `signals_block_continue_as_new` | `signals_that_were_not_taken_outlast_a_continuation` |
//! | `continue_as_new` | `updates_do_not_block_continue_as_new` | There are no updates: a signal has no reply. |
//! | `query` | `successful_query` | `its_client_sees_the_progress_and_an_operator_sees_everything` |
//! | `query` | `timeout_due_to_no_active_workers` | The shard answers, and needs no worker. |
//! | `query` | `unexpected_arguments`, `unexpected_query_type_name`, `unexpected_return_type` | Queries are typed, so these do not compile. |
//! | `signal` | `activities`, `workflow_to_workflow` | `a_run_starts_and_signals_another_which_then_runs_an_activity` |
//! | `signal` | `basic`, `external` | `each_signal_is_taken_once_and_in_order_and_none_after_the_end` |
//! | `signal` | `child_workflow` | `a_parent_signals_its_children_and_retries_those_that_fail` |
//! | `signal` | `prevent_close` | A signal and its turn are one transaction, so none can arrive while the run ends. |
//! | `signal` | `signal_with_start` | `signals_before_the_start_are_there_when_the_function_begins` |
