//! What alerts and tasks cause outside of this member: deliveries to receivers, the history of
//! alerts, and scaling in Kubernetes. The crate `notify` decides what is delivered, and `receiver`
//! what it looks like.

pub mod deliver;
pub mod history_recorder;
pub(crate) mod kubernetes;
