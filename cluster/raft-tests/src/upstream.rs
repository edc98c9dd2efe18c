//! openraft's own tests of log storage and state machine, on ours.

use std::sync::Arc;

use engine::MemoryDisk;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use raft::machine::GroupStateMachine;
use raft::storage::GroupLogStorage;
use raft::type_config::OpenraftTypes;
use tasks::{BlockingPool, NodeContext};
use wal::memory::MemoryFolder;

use crate::rig::{GROUP, open_log};

struct TestStoreBuilder;

impl StoreBuilder<OpenraftTypes, GroupLogStorage, GroupStateMachine> for TestStoreBuilder {
    async fn build(
        &self,
    ) -> Result<((), GroupLogStorage, GroupStateMachine), StorageError<OpenraftTypes>> {
        let appender = open_log(&NodeContext::current(), &MemoryFolder::default());
        let storage = GroupLogStorage::new(GROUP, appender.group(GROUP), appender);
        let engine = Arc::new(MemoryDisk::default().open());
        let machine =
            GroupStateMachine::new(GROUP, engine, BlockingPool::inline(), None, Arc::new(|_| {}));
        Ok(((), storage, machine.unwrap()))
    }
}

#[test]
fn openrafts_own_suite_passes() {
    use openraft::async_runtime::AsyncRuntime;
    raft::scheduler::RaftAsyncRuntime::run(Suite::test_all(TestStoreBuilder)).unwrap();
}
