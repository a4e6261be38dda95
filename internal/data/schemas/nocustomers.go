package schemas

import "fmt"

// CustomerColumn returns the name of a column that ties rows to customers, or "" if there is none.
// Such a column rules out Schema.NoCustomers.
func CustomerColumn(s *Schema) string {
	for _, c := range s.Columns {
		if c.Owner || c.Group || c.Session {
			return c.Name
		}
	}
	return ""
}

func (s *Schema) checkNoCustomers() error {
	if name := CustomerColumn(s); s.NoCustomers && name != "" {
		return fmt.Errorf("noCustomers is not allowed, because %s is an owner, session or group "+
			"column", name)
	}
	return nil
}
