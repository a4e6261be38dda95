// Package datacmd implements `choir data`, which imports, lists, erases and backs up the rows of
// the node on this machine. The commands work whether or not the node is running.
package datacmd

import (
	"choir.example/cmd/choir/internal/tableimport"
)

// Command implements `choir data`.
type Command struct {
	Import   tableimport.Command `cmd:"" help:"Import a data file into the node's private store."`
	List     listCommand         `cmd:"" help:"List tables and their imports."`
	Complete completeCommand     `cmd:"" help:"Declare that a table with a label delay has all outcomes up to a date."`
	Confirm  confirmCommand      `cmd:"" help:"Confirm a table's units, so that the node trains although they seem to differ."`
	Delete   deleteCommand       `cmd:"" help:"Delete an import and destroy its encryption key."`
	Drop     dropCommand         `cmd:"" help:"Drop a table and destroy its encryption keys."`
	Show     showCommand         `cmd:"" help:"Show the data that the node holds about a customer."`
	Erase    eraseCommand        `cmd:"" help:"Erase a customer's data from all tables."`
	Lift     liftCommand         `cmd:"" help:"Allow imports of an erased customer's rows again."`
	Expire   expireCommand       `cmd:"" help:"Show expired rows that await confirmation, or destroy them now."`
	Repair   repairCommand       `cmd:"" help:"Drop damaged rows and keep the intact ones."`
	Schema   schemaCommand       `cmd:"" help:"Show, set or infer a table's schema."`
	Generate generateCommand     `cmd:"" help:"Generate synthetic data for trying out choir."`
	Backup   backupCommand       `cmd:"" help:"Back up the store to an encrypted file."`
	Restore  restoreCommand      `cmd:"" help:"Restore tables from a backup."`

	Catalogue   catalogueCommand   `cmd:"" help:"Import the titles, attributes and availability of a table's items."`
	Unavailable unavailableCommand `cmd:"" help:"List or change the items that recommenders must not offer."`
}
