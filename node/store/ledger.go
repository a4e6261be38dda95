package store

// A Ledger has what private jobs have spent on a node's rows. It travels with backups.
type Ledger interface {
	// Export returns the ledger for a backup.
	Export() ([]byte, error)
	// Inherit receives what a backup has, nil if nothing, when that has been read whole. The rows
	// are restored only afterwards, and not at all if it fails.
	Inherit(exported []byte) error
}

// ledgerValue names the ledger in the stream of each table. No store keeps it.
const ledgerValue = "node/ledger"

// SetLedger makes all backups and restores of the tables carry a ledger. Call it before the first.
func (t *Tables) SetLedger(l Ledger) { t.forgetting.ledger = l }

func (f *forgetting) writeLedger(out *frameWriter) error {
	if f.ledger == nil {
		return nil
	}
	b, err := f.ledger.Export()
	if err == nil {
		out.writeValue(ledgerValue, b)
	}
	return err
}

func (f *forgetting) inherit(exported []byte) error {
	if f.ledger == nil {
		return nil
	}
	return f.ledger.Inherit(exported)
}
