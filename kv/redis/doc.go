// Package redis holds the table of all Redis data commands, and implements the commands that replicas evaluate on a
// [Keyspace]. The others are [Typed]: package store translates them into typed operations.
//
// A command's reply, effect and cost depend only on its arguments, the keyspace and the [Env]. They are part of the log
// format, so adding a command or changing any of the three needs a new feature level. The wording of errors is the
// exception: see errors.go. CONTRIBUTING.md explains how to add a command or an option.
//
// # Where to start reading
//
// command.go defines a row, and joins the rows of all files into the table. call.go runs one command within its budget.
// The commands are in files that are named after their data types, and most of these files begin with their rows.
package redis
