package declaration

import (
	"cmp"
	"path/filepath"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/input"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/ops"
)

// User is an item of the section users.
type User struct {
	Name         string `yaml:"name"`
	Role         string `yaml:"role"`
	PasswordFile string `yaml:"password_file"`
	Password     string `yaml:"-"` // read from PasswordFile
}

// Resolve validates the item, and reads its password. A relative PasswordFile is in dir.
func (u *User) Resolve(dir string) error {
	r := &ops.PutUserRequest{Name: u.Name, Role: u.Role}
	if err := cmp.Or(wire.Check(r), r.Validate(ops.DefaultLimits())); err != nil || u.PasswordFile == "" {
		return err
	}
	if !filepath.IsAbs(u.PasswordFile) {
		u.PasswordFile = filepath.Join(dir, u.PasswordFile)
	}
	line, err := input.SecretInFile("password_file", u.PasswordFile)
	u.Password = textfile.Value(line)
	return cmp.Or(err, access.CheckPassword(u.Password))
}
