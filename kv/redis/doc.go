// Package redis holds the table of all Redis data commands, and implements the commands that replicas evaluate on a
// [Keyspace]. The others are [Typed]: package kv translates them into typed operations.
//
// A command's reply, effect and cost depend only on its arguments, the keyspace and the [Env]. They are part of the log
// format, so adding a command or changing any of the three needs a new feature level. The wording of errors is the
// exception: see errors.go. CONTRIBUTING.md explains how to add a command or an option.
//
// # Files
//
// The table, and how a command runs:
//
//   - command.go defines a row, and joins the rows of all files into the table. access.go says how a row uses its keys.
//   - typed.go has the rows of the [Typed] commands.
//   - call.go runs one command within its budget. output.go writes the reply, and notify.go sends keyspace notifications.
//   - argument.go and float.go parse arguments. match.go matches glob patterns.
//   - errors.go and stream_errors.go have the error texts. logged.go has the fixed texts that replicas store.
//   - remote.go splits a command whose keys are in several partitions.
//
// The commands, by data type. Most of these files begin with their rows of the table:
//
//   - Any key: key.go, expiry.go, database.go, dump.go, sort.go, and bulk.go for commands with very many keys.
//   - Strings: string.go, conditional.go, bitmap.go and hyperloglog.go.
//   - All collections: elements.go, which has scans, random elements and pops from several keys.
//   - Lists: list.go.
//   - Sets: set.go, and set_order.go for the order of small sets of integers.
//   - Hashes: hash.go, and hash_expiry.go and hash_access.go for the TTLs of fields.
//   - Sorted sets: sortedset.go, sortedset_range.go and sortedset_combine.go.
//   - Geospatial indexes: geo.go and geo_search.go.
//   - Streams: stream.go, stream_read.go, stream_group.go and stream_info.go.
//   - Messages: publish.go.
package redis
