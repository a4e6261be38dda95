package records

import (
	"strings"

	"choir.example/internal/data/schemas"
)

// EmailAlias returns the id under which a customer is also found if the customer's id is an e-mail
// address with capitals: schemas.HashOwner of the address in lower case. ok is false for any other
// id. Other ids stay case-sensitive, because aB3 and Ab3 may be two customers.
func EmailAlias(id string) (alias float64, ok bool) {
	user, domain, _ := strings.Cut(strings.TrimSpace(id), "@")
	if user == "" || !strings.Contains(domain, ".") {
		return 0, false
	}
	lower := strings.ToLower(id)
	if lower == id {
		return 0, false
	}
	return schemas.HashOwner(strings.TrimSpace(lower)), true
}
