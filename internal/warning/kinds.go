package warning

// These are the kinds of a cluster's warnings. docs/operations/health.md explains them.
const (
	Unknown = "unknown" // The warning has passed through a node that knows no kinds.

	NotJoined      = "not_joined"
	RecoveryNeeded = "recovery_needed"
	Isolated       = "isolated"
	SplitBrain     = "split_brain"
	OtherDataWaits = "other_data_waits"
	LeftOver       = "left_over"
	StaleCopy      = "stale_copy"

	WritesStalled       = "writes_stalled"
	DiskSlow            = "disk_slow"
	LinkDown            = "link_down"
	LinkSlow            = "link_slow"
	AddressUnreachable  = "address_unreachable"
	CertificateRejected = "certificate_rejected"

	ClockWrong      = "clock_wrong"
	ClocksDisagree  = "clocks_disagree"
	LogTimeAhead    = "log_time_ahead"
	UpgradeHeld     = "upgrade_held"
	VersionMismatch = "version_mismatch"

	NodeFull        = "node_full"
	NodeCrowded     = "node_crowded"
	OldData         = "old_data"
	DiskRefuses     = "disk_refuses"
	FilesDamaged    = "files_damaged"
	PayloadsDamaged = "payloads_damaged"

	QueueFilesRefused     = "queue_files_refused"
	FileRejected          = "file_rejected"
	KeyExpires            = "key_expires"
	KeysDiffer            = "keys_differ"
	CertificateExpires    = "certificate_expires"
	CertificateIncomplete = "certificate_incomplete"
	KafkaGroupShared      = "kafka_group_shared"
	BackupLate            = "backup_late"
)

// These are the kinds of a queue's warnings, which all concern coalescing.
const (
	Debounced           = "debounced"
	Ungrouped           = "ungrouped"
	NoDedupWindow       = "no_dedup_window"
	UnlimitedRetries    = "unlimited_retries"
	EndlessLeases       = "endless_leases"
	ContentBasedDedup   = "content_based_dedup"
	DeadLettersCoalesce = "dead_letters_coalesce"
)
