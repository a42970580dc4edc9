"""The outbox: a task is a row in the application's transaction until the cluster has stored it.

`store` adds rows and makes the first attempt, usually in the thread of a `courier`, and `relay` sends what is left.
A row is deleted only after its send is confirmed. The task's id is the deduplication key, so any number of processes
may send it, and none holds a database lock during a request.

A task that is enqueued in transactions of several databases has a row in each, and is sent only if all of them exist.
A missing row can also mean an outer transaction that is still open, or a crash between the deletions of a sent task's
rows, so such a task is logged and never sent.
"""
