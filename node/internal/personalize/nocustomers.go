package personalize

import "choir.example/internal/sealedfile"

func (e *entry) hasNoCustomers() bool { return e.table != nil && e.table.Schema().NoCustomers }

// filesWithoutCustomers returns the saved models of the tables that describe no customers. A node
// that is stopped or starting has loaded no models, so the key that opens a file identifies its
// table.
func (a *Adapter) filesWithoutCustomers() (names []string) {
	tables, _ := a.Evaluator.Tables.All() // the models of a damaged table are not spared
	for _, table := range tables {
		if !table.Schema().NoCustomers {
			continue
		}
		rows := table.Snapshot()
		box, err := rows.Box(filePrefix)
		for _, name := range a.savedFiles() {
			if err == nil && sealedfile.In(a.Dir, name, box).ReadJSON(&struct{}{}) == nil {
				names = append(names, name)
			}
		}
		rows.Close()
	}
	return names
}
