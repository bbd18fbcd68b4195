//! A value whose changes wake its subscribers in a predictable order. The subscribers take turns at being first.
//!
//! A watch channel of tokio wakes its receivers in random order, which no seed replays. Here each has its own channel.

use parking_lot::Mutex;
use tokio::sync::watch;

#[derive(Debug, Default)]
pub struct OrderedWatch<T>(Mutex<Subscriptions<T>>);

#[derive(Debug, Default)]
struct Subscriptions<T> {
    value: T,
    subscribers: Vec<watch::Sender<T>>,
}

impl<T: Clone> OrderedWatch<T> {
    pub fn new(value: T) -> Self {
        Self(Mutex::new(Subscriptions { value, subscribers: Vec::new() }))
    }

    pub fn get(&self) -> T {
        self.0.lock().value.clone()
    }

    pub fn modify(&self, change: impl FnOnce(&mut T)) {
        let Subscriptions { value, subscribers } = &mut *self.0.lock();
        change(value);
        subscribers.retain(|subscriber| subscriber.send(value.clone()).is_ok());
        let first = subscribers.len().min(1);
        subscribers.rotate_left(first);
    }

    pub fn subscribe(&self) -> watch::Receiver<T> {
        let mut subscriptions = self.0.lock();
        let (sender, receiver) = watch::channel(subscriptions.value.clone());
        subscriptions.subscribers.retain(|subscriber| !subscriber.is_closed());
        subscriptions.subscribers.push(sender);
        receiver
    }
}
