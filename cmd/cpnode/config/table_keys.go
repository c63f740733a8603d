package config

var tableKeys = []Key{
	{"table.store.url", false, func(c *Config) value { return text(&c.Tables.StoreURL, "URL") },
		"Where the files of Iceberg tables lie, in the form of object.store.url; empty is the folder cpnode-archive/tables in the object " +
			"store. On the same service it shares the endpoint and the credentials. Use the same value on all nodes and brokers."},
	{"table.schema.registry.client.file", false, func(c *Config) value { return path(&c.Tables.RegistryClientFile) },
		"A client.properties file with schema.registry.url and a login, if the schemas of tables are in another registry than the " +
			"cluster's. Use the same on all brokers."},
	{"table.conversion.enable", false, func(c *Config) value { return negated(&c.Tables.DisableConversion) },
		"Whether this process's broker writes and maintains tables. From feature level 10, the other brokers take its share at once. " +
			"At least one must have it on."},
	{"table.catalog.addr", false, func(c *Config) value { return address(&c.Tables.CatalogAddr, true) },
		"Address of a node's HTTP listener that serves only the Iceberg catalog; empty disables it. http.insecure applies."},
	{"table.catalog.tls.addr", false, func(c *Config) value { return address(&c.Tables.CatalogTLSAddr, true) },
		"Address of such a listener with HTTPS; empty disables it."},
}
