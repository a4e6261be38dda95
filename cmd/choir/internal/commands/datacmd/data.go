// Package datacmd is `choir data`: it imports, lists, erases and backs up the rows of the node on
// this machine, whether that node runs or not.
package datacmd

import (
	"choir.example/cmd/choir/internal/tableimport"
)

// Command is `choir data`.
type Command struct {
	Import   tableimport.Command `cmd:"" help:"Import a file of rows into the node's private store."`
	List     listCommand         `cmd:"" help:"List tables and their imports."`
	Delete   deleteCommand       `cmd:"" help:"Delete an import and destroy its key."`
	Drop     dropCommand         `cmd:"" help:"Drop a table and destroy its keys."`
	Show     showCommand         `cmd:"" help:"Show what the node holds about a customer."`
	Erase    eraseCommand        `cmd:"" help:"Erase a customer from all tables."`
	Lift     liftCommand         `cmd:"" help:"Take rows of an erased customer again."`
	Expire   expireCommand       `cmd:"" help:"Show expired rows that wait, or destroy them now."`
	Repair   repairCommand       `cmd:"" help:"Drop damaged rows, and keep the sound ones."`
	Schema   schemaCommand       `cmd:"" help:"Show, set or draft the schema of the rows."`
	Generate generateCommand     `cmd:"" help:"Generate data to try things out."`
	Backup   backupCommand       `cmd:"" help:"Back up the store to an encrypted file."`
	Restore  restoreCommand      `cmd:"" help:"Restore the tables of a backup."`
}
