#include "library.h"

krb5_error_code martlet_krb5_keytab_open(krb5_context krb5, const char *name, krb5_keytab *keytab) {
    return name ? library.krb5_kt_resolve(krb5, name, keytab) : library.krb5_kt_default(krb5, keytab);
}

static krb5_error_code visit_entries(
    krb5_context krb5, krb5_keytab keytab, krb5_principal wanted, void *owner, martlet_krb5_visitor *visit) {
    krb5_kt_cursor cursor;
    krb5_error_code code = library.krb5_kt_start_seq_get(krb5, keytab, &cursor);
    if (code) return code;
    while (!code) {
        krb5_keytab_entry entry;
        code = library.krb5_kt_next_entry(krb5, keytab, &entry, &cursor);
        if (code) break;
        char *name = NULL;
        code = library.krb5_unparse_name(krb5, entry.principal, &name);
        if (!code) {
            martlet_krb5_key key = {
                .version = entry.vno, .encryption_type = entry.key.enctype,
                .bytes = entry.key.contents, .count = entry.key.length,
            };
            visit(owner, name, library.krb5_principal_compare(krb5, entry.principal, wanted), key);
            library.krb5_free_unparsed_name(krb5, name);
        }
        library.krb5_free_keytab_entry_contents(krb5, &entry);
    }
    library.krb5_kt_end_seq_get(krb5, keytab, &cursor);
    return code == KRB5_KT_END ? 0 : code;
}

bool martlet_krb5_keytab_read(
    const char *name, const char *principal, void *owner, martlet_krb5_visitor *visit, martlet_krb5_error *error) {
    krb5_context krb5 = martlet_krb5_begin(error);
    if (!krb5) return false;
    krb5_principal wanted = NULL;
    krb5_keytab keytab = NULL;
    krb5_error_code code = library.krb5_parse_name(krb5, principal, &wanted);
    if (!code) code = martlet_krb5_keytab_open(krb5, name, &keytab);
    if (!code) code = visit_entries(krb5, keytab, wanted, owner, visit);
    if (code) martlet_krb5_fail(krb5, code, error);
    if (keytab) library.krb5_kt_close(krb5, keytab);
    library.krb5_free_principal(krb5, wanted);
    library.krb5_free_context(krb5);
    return !code;
}
