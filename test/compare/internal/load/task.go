package load

// Role is what a driver does until it is killed.
type Role string

const (
	Send    Role = "send"    // each caller sends one message at a time, and waits for its result
	Publish Role = "publish" // like Send, to a topic of the queue's name; NATS sends to its stream
	Pass    Role = "pass"    // a worker's handler passes each payload on to the queue Next, and only spoolraft's does so atomically
	Work    Role = "work"    // a worker's handler only pauses
	Time    Role = "time"    // a caller sends a job and pauses, and a worker prints the milliseconds from that call to its handler
	Print   Role = "print"   // a worker prints each payload; only in Go
	Post    Role = "post"    // a worker posts each payload to a URL; only in Go
)

// Task is the argument of a driver, which is a program that loads a cluster through a client library. It is passed as JSON.
type Task struct {
	Role        Role   `json:"role"`
	System      string `json:"system"` // "spoolraft" or "nats"
	Nodes       string `json:"nodes"`  // URLs, separated by commas
	Queue       string `json:"queue"`
	Next        string `json:"next"`
	Concurrency int    `json:"concurrency"` // the number of callers or slots
	Size        int    `json:"size"`        // of a payload, in bytes
	PauseMs     int    `json:"pauseMs"`
	Keyless     bool   `json:"keyless"` // only in Go
	Ordered     bool   `json:"ordered"` // whether the queue delivers one message at a time
	Results     bool   `json:"results"` // whether the queue keeps results, and the handler returns a small JSON object
	Asyncio     bool   `json:"asyncio"` // only in Python
	URL         string `json:"url"`
}
