package schemas

// Complete fills in the defaults that a hand-written schema may omit:
//
//   - the range of an id column whose ids are listed or hashed
//   - the kind and categories of a column that is derived from the time
//   - the kind of a key, owner, group or entity column
//   - the kind and unit of a column with oneOf, filled, duration or since
//   - the kind and range of a quantity or cancelled column
//   - the kind of a session, event or search column
//   - that a text label is required
//   - the pixel columns of an image
//
// It also normalises names and categories to Unicode NFC, to match the values read from files. It
// does not correct explicit settings; use Validate to check them.
func (s *Schema) Complete() {
	for _, word := range []*string{&s.Name, &s.Unit, &s.Label} {
		*word = Composed(*word)
	}
	composeAll(s.Ignore)
	for i := range s.Columns {
		c := &s.Columns[i]
		c.Name, c.Of, c.By = Composed(c.Name), Composed(c.Of), Composed(c.By)
		composeAll(c.Categories)
		composeAll(c.Aliases)
		c.Since = Composed(c.Since)
		composeAll(c.TimeOfDay)
		composeAll(c.OneOf)
		composeAll(c.NoneOf)
		composeAll(c.Pending)
		composeAll(c.Purchase)
		composeAll(c.Guests)
		c.complete()
		c.Required = c.Required || c.Kind == Text && c.Name == s.Label
	}
	s.ignoreTimesOfDay()
	s.completeHistory()
	s.completeImage()
}

func composeAll(words []string) {
	for i, word := range words {
		words[i] = Composed(word)
	}
}

func (c *Column) complete() {
	c.completeIdentity()
	c.completeKept()
	c.completeDerived()
	c.completePurchase()
	c.completeEvent()
	if c.Hashed && c.Owner && c.Max == 0 {
		c.Max = OwnerHashes
	}
	if c.Part != "" {
		if c.Kind == "" {
			c.Kind = Category
		}
		if c.Categories == nil {
			c.Categories = PartCategories(c.Part)
		}
	}
	if !c.named() {
		return
	}
	if c.Min == 0 {
		c.Min = 1
	}
	if c.Max == 0 {
		c.Max = float64(len(c.Categories))
	}
}
