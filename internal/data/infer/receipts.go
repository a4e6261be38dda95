package infer

import (
	"fmt"

	"choir.example/internal/data/schemas"
)

// receiptColumn returns the group column if it takes the customer's place in a purchase log, or
// nil. The caller must ask for baskets, because the lines of orders also suit a classifier.
func (d *drafter) receiptColumn(item *profile) *profile {
	if !d.choices.Baskets || d.choices.Owner != None && d.customerColumn(item) != nil {
		return nil
	}
	return d.groupColumn()
}

// asReceipt defines the group column of a purchase log without customers, and returns a remark.
func (p *profile) asReceipt() string {
	p.column = schemas.Column{Name: p.name, Group: true}
	return fmt.Sprintf("the log has no customer column, so the model recommends what goes with given "+
		"items, and each %s counts as one customer; if a column identifies customers, name it with "+
		"--owner COLUMN", p.name)
}

// suggestReceipts adds a remark if a classifier's rows look like the lines of receipts.
func (d *drafter) suggestReceipts(item *profile, out *Draft) {
	if group := d.groupColumn(); group != nil && d.holdsItems(item) && d.orderColumn(item) != nil {
		out.Remarks = append(out.Remarks, fmt.Sprintf("to recommend the items that are bought together "+
			"in one %s, pass --baskets", group.name))
	}
}
