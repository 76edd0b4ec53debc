// Package flushlog writes the lines of a node's log that record who has sent FLUSHALL or FLUSHDB.
//
// A line has these fields:
//
//	command, db  FLUSHALL and "all", or FLUSHDB and the database
//	script       present if a script made the call; a run has one line for each database, or one line for all
//	user, name   the Redis user, and the name from CLIENT SETNAME if there is one
//	client       the client's address
//	port         "peer" for a Go client or "understudy import"
//	partition    present if such a client addressed one partition
//
// A flush that is refused, discarded or undone is not logged. If the node does not learn the outcome, for example because a
// leader failed, the line says "may have flushed keys". A Go client may then retry at another node, which logs the same flush
// again. A node that crashes before the command ends logs nothing.
//
// A node learns of a script's flush only from the script's result, from feature level 12 on. Below that level, or if the outcome
// is unknown, it logs "may have flushed keys" with command=EVAL and the script's sha1 if the script's text contains "flushall" or
// "flushdb". In those two cases, the scripts of Go clients are not logged. Neither is a script of a Go client whose reply is so
// long that it is downloaded in pieces.
package flushlog
