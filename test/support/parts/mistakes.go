package parts

// OrdinaryMistakes names the functions of test/operations/testdata/machines/mistakes.sh that lose no message. The
// tests of systemd and of Compose both run them.
var OrdinaryMistakes = []string{
	"renew_after_a_stopped_rollout", "write_an_invalid_setting", "install_another_cluster", "delete_a_file", "revoke_a_key_on_the_machine",
}
