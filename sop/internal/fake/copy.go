package fake

import (
	"reflect"
	"unsafe"
)

// clone copies a world, without its faults and its record of what has happened. The caller must hold w.Mu.
func (w *world) clone() *world {
	c := new(world)
	w.copyTo(c)
	c.Hazards = nil
	c.Violate = false
	c.Sent = nil
	c.CutOff = nil
	return c
}

// copyTo makes another world equal to w. Pointers to that world and to its machines stay valid.
// It copies by reflection, so that a new field of the fakes cannot be forgotten.
func (w *world) copyTo(to *world) {
	c := copier{unsafe.Pointer(w): reflect.ValueOf(to)}
	machines := map[*Machine]*Machine{}
	for name, m := range to.Machines {
		if own := w.Machines[name]; own != nil {
			c[unsafe.Pointer(own)] = reflect.ValueOf(m)
			machines[m] = own
		}
	}
	c.copyFields(reflect.ValueOf(to).Elem(), reflect.ValueOf(w).Elem(), "Mu")
	for m, own := range machines {
		c.copyFields(reflect.ValueOf(m).Elem(), reflect.ValueOf(own).Elem(), "")
	}
}

var ownPackage = reflect.TypeFor[world]().PkgPath()

// A copier makes deep copies. It has the copy of each pointer that it has met.
type copier map[unsafe.Pointer]reflect.Value

// copyOf shares functions, what interfaces hold, and pointers to the types of other packages, such as etcd's keys.
func (c copier) copyOf(v reflect.Value) reflect.Value {
	switch kind := v.Kind(); {
	case v.IsZero():
	case kind == reflect.Pointer && v.Type().Elem().PkgPath() == ownPackage:
		if _, isKnown := c[v.UnsafePointer()]; !isKnown {
			c[v.UnsafePointer()] = reflect.New(v.Type().Elem())
			c[v.UnsafePointer()].Elem().Set(c.copyOf(v.Elem()))
		}
		return c[v.UnsafePointer()]
	case kind == reflect.Map:
		copied := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			copied.SetMapIndex(c.copyOf(key), c.copyOf(value))
		}
		return copied
	case kind == reflect.Slice:
		copied := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(copied, v)
		for i := 0; v.Type().Elem().Kind() != reflect.Uint8 && i < v.Len(); i++ {
			copied.Index(i).Set(c.copyOf(v.Index(i)))
		}
		return copied
	case kind == reflect.Struct:
		copied := reflect.New(v.Type()).Elem()
		copied.Set(v)
		c.copyFields(copied, copied, "")
		return copied
	}
	return v
}

// copyFields copies the fields of a struct, also the private ones. Both structs must be addressable.
func (c copier) copyFields(to, from reflect.Value, except string) {
	open := func(field reflect.Value) reflect.Value {
		return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
	}
	for i := range from.NumField() {
		if except == "" || from.Type().Field(i).Name != except {
			open(to.Field(i)).Set(c.copyOf(open(from.Field(i))))
		}
	}
}
