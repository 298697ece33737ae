// Package foreach names the items of a foreach block, and maintains their directories.
//
// The name of an item is part of the IDs of its components, and so selects their queues, their
// positions and their default job. It is foreach_KEY_1, as in Alloy. The key is the field that the
// argument id names, or else the item. An object is represented by a hash, which omits secrets so
// that they can be rotated.
//
// Different items can have the same name: "a-b" and "a.b", or two objects with one id. An item that
// has data under the name keeps it, and the others get a hash of their value in addition. The Owners
// of the names are stored for this reason.
//
// Invariant: a directory never passes from one item to an item with another key.
package foreach

import (
	"crypto/sha256"
	"fmt"
	"hash/fnv"
	"strings"
	"unicode"
)

// Config describes how a foreach block identifies its items.
type Config struct {
	Field       string // the argument id
	HashStrings bool   // the argument hash_string_id

	// IsSecret reports whether a string is computed from a secret. It may be nil.
	IsSecret func(string) bool

	// NameHandle returns a name for a value such as a receiver, which is the same after a restart.
	// It may be nil.
	NameHandle func(any) string
}

// An Owner is the item that has a name.
type Owner struct {
	Name  string `json:"name"`
	Key   string `json:"key"`   // hash of its key, without secrets
	Value string `json:"value"` // hash of the whole item, and its number among equal items
}

// An Item is an element of a collection.
type Item struct {
	Owner
	OldName     string // its name in versions up to 0.4.0, which depends on its position
	Description string // for messages
	LacksField  bool   // it does not have Config.Field
	IsAmbiguous bool   // a different item has the same key, or the key has only secrets

	stem   string // the name without a hash and a number
	hash   string // of the whole item
	number int    // among equal items, from 1
}

// Identify returns the items of a collection with their names, given the earlier owners of names.
func Identify(cfg Config, collection []any, owners []Owner) []Item {
	list := make([]Item, len(collection))
	copies := map[string]int{}
	oldStems := map[string]int{}

	for i, value := range collection {
		item := cfg.newItem(value)
		item.Description = fmt.Sprintf("item %d%s", i+1, cfg.describe(value))

		copies[item.hash]++
		item.number = copies[item.hash]
		item.Value = fmt.Sprintf("%s_%d", item.hash, item.number)

		oldStem := cfg.formatOldStem(value)
		oldStems[oldStem]++
		item.OldName = fmt.Sprintf("foreach_%s_%d", oldStem, oldStems[oldStem])

		list[i] = item
	}

	markAmbiguous(list)
	keepNames(list, owners)
	assignNewNames(list, owners)
	return list
}

// shortHashLength is in hexadecimal digits. With 64 bits, a collision in one collection is negligible.
const shortHashLength = 16

func (c Config) newItem(value any) Item {
	key := value
	field := lookupField(value, c.Field)
	if field != nil {
		key = field
	}

	public := c.normalize(key, false)
	stem := c.formatStem(public)

	// Without another field, a new secret may be that of another customer.
	isSecret := hasOnlySecrets(public)
	if isSecret {
		public = c.normalize(key, true)
		stem = hashValue(public)
	}

	return Item{
		Key:         hashValue(public)[:shortHashLength],
		LacksField:  c.Field != "" && field == nil,
		IsAmbiguous: isSecret,
		stem:        "foreach_" + stem,
		hash:        hashValue(c.normalize(value, true))[:shortHashLength],
	}
}

func markAmbiguous(list []Item) {
	previous := map[string]string{}
	for i, item := range list {
		if hash, ok := previous[item.Key]; ok && hash != item.hash {
			list[i].IsAmbiguous = true
		}
		previous[item.Key] = item.hash
	}
}

// keepNames gives items the names that they already have.
func keepNames(list []Item, owners []Owner) {
	unchanged := map[Owner]string{}
	namesByKey := map[string][]string{}
	for _, o := range owners {
		unchanged[Owner{Key: o.Key, Value: o.Value}] = o.Name
		namesByKey[o.Key] = append(namesByKey[o.Key], o.Name)
	}

	itemsByKey := map[string]int{}
	for _, item := range list {
		itemsByKey[item.Key]++
	}

	for i, item := range list {
		name := unchanged[item.Owner]

		// Only an unambiguous key shows that a changed item is still the same one.
		if names := namesByKey[item.Key]; len(names) == 1 && itemsByKey[item.Key] == 1 {
			name = names[0]
		}

		// The stem changes with hash_string_id.
		if strings.HasPrefix(name, item.stem+"_") {
			list[i].Name = name
		}
	}
}

// assignNewNames names the remaining items. If several new items compete for a name, none gets it.
// Otherwise two nodes could give it to different items, and pass a backlog from one to the other.
func assignNewNames(list []Item, owners []Owner) {
	claims := map[string]int{}
	for _, o := range owners {
		claims[o.Name]++
	}
	for _, item := range list {
		claims[item.plainName()]++
	}

	for i, item := range list {
		switch {
		case item.Name != "":
		case claims[item.plainName()] == 1:
			list[i].Name = item.plainName()
		default:
			list[i].Name = findUnclaimed(item.stem+"_"+item.Value, claims)
		}
	}
}

// findUnclaimed lengthens name if its owner has kept it after a change of its value.
func findUnclaimed(name string, claims map[string]int) string {
	for claims[name] > 0 {
		name += "_1"
	}
	return name
}

func (i Item) plainName() string { return fmt.Sprintf("%s_%d", i.stem, i.number) }

// formatStem returns the part of a name that represents a normalized key.
func (c Config) formatStem(key any) string {
	if !isScalar(key) {
		return hashValue(key)
	}

	if text, isText := key.(string); isText && c.HashStrings {
		h := fnv.New64a()
		h.Write([]byte(text))
		return fmt.Sprintf("%016x", h.Sum64())
	}
	return replaceRunes(fmt.Sprint(key), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// formatOldStem is formatStem of the versions up to 0.4.0, for a whole item.
func (c Config) formatOldStem(value any) string {
	if c.Field != "" {
		value = lookupField(value, c.Field)
	}
	if !isScalar(value) {
		return "0"
	}
	return replaceRunes(c.formatStem(value), func(r rune) bool { return r > unicode.MaxASCII })
}

// replaceRunes replaces the selected runes with underscores.
func replaceRunes(text string, isSelected func(rune) bool) string {
	return strings.Map(func(r rune) rune {
		if isSelected(r) {
			return '_'
		}
		return r
	}, text)
}

// hashValue hashes a normalized value. Alloy uses the same text, so an object has the same default job.
func hashValue(value any) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", value)))
}

// describe returns a field by which users recognise an object, in parentheses, or "". Other fields may
// be passwords.
func (c Config) describe(value any) string {
	for _, name := range []string{c.Field, "name", "instance", "__address__", "__path__"} {
		if field := c.normalize(lookupField(value, name), false); isScalar(field) {
			return fmt.Sprintf(" (%s = %#v)", name, field)
		}
	}

	if public := c.normalize(value, false); isScalar(public) && !c.HashStrings {
		return fmt.Sprintf(" (%#v)", public)
	}
	return ""
}
