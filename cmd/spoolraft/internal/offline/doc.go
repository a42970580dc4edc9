// Package offline implements the commands that work on data directories, backups and certificates without a server.
//
// A file's name starts with its command: cert, cluster, debug, export or restore. restore.go also has "backup verify", and
// clusterdata.go has "cluster reset" and "cluster bootstrap". The tests of package cli run the whole commands.
package offline
