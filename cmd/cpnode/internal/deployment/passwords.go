package deployment

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/base/textfile"
)

// checkPasswords fails if a password was changed in only some of its files. Whichever node leads imposes the passwords in its own
// folder, so a new node with a retired one would bring that back, and lock the current one out.
func checkPasswords(dir string, t *topology) error {
	copies := map[string][]string{AdminUser: {ClientFiles(dir, AdminUser).Password}}
	for _, h := range t.hosts {
		folder := HostDir(dir, h)
		if h.Broker {
			copies[brokerUser] = append(copies[brokerUser], filepath.Join(folder, brokerPasswordFile))
			continue
		}
		for _, user := range []string{AdminUser, brokerUser} {
			copies[user] = append(copies[user], filepath.Join(folder, adminsDir, user))
		}
		copies[brokerUser] = append(copies[brokerUser], filepath.Join(folder, brokersDir, brokerUser))
	}
	return errors.Join(checkSamePassword(copies[AdminUser]), checkSamePassword(copies[brokerUser]))
}

// checkSamePassword skips missing files, since an operator may have given a user up.
func checkSamePassword(paths []string) error {
	var firstPath, firstPassword string
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		password, err := textfile.Secret(content)
		switch {
		case err != nil:
			return fmt.Errorf("%s %w", path, err)
		case firstPath == "":
			firstPath, firstPassword = path, password
		case password != firstPassword:
			return fmt.Errorf("%s and %s have different passwords: put the current password in both", firstPath, path)
		}
	}
	return nil
}
