package command

import (
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/target"
)

// The option -i is no flag of a target, and is not part of a Call or of the canonical form. So it never
// reaches the twin of a rehearsal, where it would select the real cluster.

// ReadTyped is Read for a line that a user has typed. It also accepts -i FILE, before or after the target.
func ReadTyped(args []string, targets []target.Target) (Request, error) {
	return (&reader{rest: args, targets: targets, isTyped: true}).request()
}

// inventoryOption reads the value of -i, which is in word or follows it.
func (p *reader) inventoryOption(word string) error {
	_, file, hasValue := cutFlag(word)
	if !hasValue && len(p.rest) > 0 && !p.atFlag() {
		file = p.next()
	}
	switch {
	case !p.isTyped:
		return errors.New("-i cannot be used here: a step or a scenario works on the inventory of its run")
	case file == "":
		return errors.New("-i needs the inventory: write -i FILE")
	case p.Inventory != "":
		return errors.New("-i is given twice; to use several inventory files, name their directory")
	}
	p.Inventory = file
	return checkValue(target.Flag{Name: "i"}, file)
}

// placeInventory checks that t can use the value of -i. If t has an option -inventory=FILE, -i is a spelling of that.
func (p *reader) placeInventory(t target.Target, set flagSetter) error {
	if p.Inventory == "" || t.ReadsInventory() {
		return nil
	}
	if f, ok := FindFlag(t, "inventory"); ok {
		file := p.Inventory
		p.Inventory = ""
		return set(f, file, true)
	}
	return fmt.Errorf("unknown option \"-i\": %s", inventoryOptionAdvice(t))
}

// inventoryOptionAdvice says how to choose what t works on. t is empty if the line has no target.
func inventoryOptionAdvice(t target.Target) string {
	switch {
	case t.ReadsInventory(), t.Name == "":
		return target.InventoryAdvice
	case has(t, "inventory"):
		return "use -inventory"
	case has(t, "name"):
		return "to choose the lab, use -name"
	}
	return "this target reads no inventory"
}
