package store

// secretsField is the field of a dumped row that holds everything that could help to guess a password or a token.
const secretsField = "secrets"

// HideSecrets replaces the salts and hashes in the row with a placeholder.
func (r *Row) HideSecrets() {
	if _, ok := r.Value[secretsField]; ok {
		r.Value[secretsField] = "hidden"
	}
}

// accessValues decodes a payload of the table access for a dump.
func accessValues(key, payload []byte) (values, error) {
	a, err := decodeAccess(key, payload)
	row := values{"version": a.Version, "on": a.On, "users": a.Users, "acls": a.ACLs, secretsField: values{"decoy_key": a.DecoyKey}}
	if a.SharedNames {
		row["shared_names"] = true
	}
	return row, err
}

// userValues decodes a payload of the table users for a dump.
func userValues(key, payload []byte) (values, error) {
	u, err := decodeUser(key, payload)
	credentials := []values{}
	tokens := []values{}
	secrets := []values{}
	for _, c := range u.Credentials {
		credentials = append(credentials, values{"mechanism": c.Mechanism, "iterations": c.Iterations})
		secrets = append(secrets, values{"mechanism": c.Mechanism, "salt": c.Salt, "stored_key": c.StoredKey, "server_key": c.ServerKey})
	}
	for _, t := range u.Tokens {
		tokens = append(tokens, values{"token_id": t.ID, "expires_at": t.ExpiresAt})
		secrets = append(secrets, values{"token_id": t.ID, "hash": t.Hash})
	}
	return values{
		"created": u.Created, "password_set": u.PasswordSet, "admin": u.Admin,
		"credentials": credentials, "tokens": tokens, secretsField: secrets,
	}, err
}

// aclOfKey decodes a key of the table acls for a dump.
func aclOfKey(key []byte) values {
	a, _ := decodeACLKey(key) // the row's checksum covers the key
	return values{
		"resource_type": a.ResourceType, "resource_name": a.ResourceName, "pattern_type": a.PatternType,
		"principal": a.Principal, "host": a.Host, "operation": a.Operation, "permission": a.Permission,
	}
}
