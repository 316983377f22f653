#include "console_files.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

#if !__has_embed("/usr/share/javascript/chart.js/chart.min.js")
#error "a library is missing: sudo apt install libjs-chart.js"
#endif

static const unsigned char openapi[] = {
#embed "openapi.json"
};
static const unsigned char chart_library[] = {
#embed "/usr/share/javascript/chart.js/chart.min.js"
};
static const unsigned char index_html[] = {
#embed "web/index.html"
};
static const unsigned char api_js[] = {
#embed "web/api.js"
};
static const unsigned char base_css[] = {
#embed "web/base.css"
};
static const unsigned char charts_js[] = {
#embed "web/charts.js"
};
static const unsigned char commands_js[] = {
#embed "web/commands.js"
};
static const unsigned char components_css[] = {
#embed "web/components.css"
};
static const unsigned char dialogs_js[] = {
#embed "web/dialogs.js"
};
static const unsigned char dom_js[] = {
#embed "web/dom.js"
};
static const unsigned char format_js[] = {
#embed "web/format.js"
};
static const unsigned char forms_js[] = {
#embed "web/forms.js"
};
static const unsigned char icons_js[] = {
#embed "web/icons.js"
};
static const unsigned char keyboard_js[] = {
#embed "web/keyboard.js"
};
static const unsigned char label_js[] = {
#embed "web/label.js"
};
static const unsigned char lag_history_js[] = {
#embed "web/lag-history.js"
};
static const unsigned char logo_svg[] = {
#embed "web/logo.svg"
};
static const unsigned char main_js[] = {
#embed "web/main.js"
};
static const unsigned char overview_css[] = {
#embed "web/overview.css"
};
static const unsigned char parse_js[] = {
#embed "web/parse.js"
};
static const unsigned char permissions_js[] = {
#embed "web/permissions.js"
};
static const unsigned char poll_js[] = {
#embed "web/poll.js"
};
static const unsigned char router_js[] = {
#embed "web/router.js"
};
static const unsigned char sso_js[] = {
#embed "web/sso.js"
};
static const unsigned char table_js[] = {
#embed "web/table.js"
};
static const unsigned char theme_js[] = {
#embed "web/theme.js"
};
static const unsigned char topology_layout_js[] = {
#embed "web/topology/layout.js"
};
static const unsigned char topology_panel_js[] = {
#embed "web/topology/panel.js"
};
static const unsigned char topology_css[] = {
#embed "web/topology/topology.css"
};
static const unsigned char trend_js[] = {
#embed "web/trend.js"
};
static const unsigned char widgets_js[] = {
#embed "web/widgets.js"
};
static const unsigned char pages_access_changes_js[] = {
#embed "web/pages/access-changes.js"
};
static const unsigned char pages_access_js[] = {
#embed "web/pages/access.js"
};
static const unsigned char pages_attention_js[] = {
#embed "web/pages/attention.js"
};
static const unsigned char pages_client_js[] = {
#embed "web/pages/client.js"
};
static const unsigned char pages_clients_js[] = {
#embed "web/pages/clients.js"
};
static const unsigned char pages_dead_letters_js[] = {
#embed "web/pages/dead-letters.js"
};
static const unsigned char pages_group_changes_js[] = {
#embed "web/pages/group-changes.js"
};
static const unsigned char pages_group_js[] = {
#embed "web/pages/group.js"
};
static const unsigned char pages_groups_js[] = {
#embed "web/pages/groups.js"
};
static const unsigned char pages_login_js[] = {
#embed "web/pages/login.js"
};
static const unsigned char pages_mirrors_js[] = {
#embed "web/pages/mirrors.js"
};
static const unsigned char pages_overview_js[] = {
#embed "web/pages/overview.js"
};
static const unsigned char pages_queue_changes_js[] = {
#embed "web/pages/queue-changes.js"
};
static const unsigned char pages_queue_js[] = {
#embed "web/pages/queue.js"
};
static const unsigned char pages_schemas_js[] = {
#embed "web/pages/schemas.js"
};
static const unsigned char pages_settings_js[] = {
#embed "web/pages/settings.js"
};
static const unsigned char pages_topic_changes_js[] = {
#embed "web/pages/topic-changes.js"
};
static const unsigned char pages_topic_js[] = {
#embed "web/pages/topic.js"
};
static const unsigned char pages_topics_js[] = {
#embed "web/pages/topics.js"
};
static const unsigned char pages_transactions_js[] = {
#embed "web/pages/transactions.js"
};
static const unsigned char records_analysis_js[] = {
#embed "web/records/analysis.js"
};
static const unsigned char records_columns_js[] = {
#embed "web/records/columns.js"
};
static const unsigned char records_coverage_js[] = {
#embed "web/records/coverage.js"
};
static const unsigned char records_detail_js[] = {
#embed "web/records/detail.js"
};
static const unsigned char records_download_js[] = {
#embed "web/records/download.js"
};
static const unsigned char records_edit_js[] = {
#embed "web/records/edit.js"
};
static const unsigned char records_expression_js[] = {
#embed "web/records/expression.js"
};
static const unsigned char records_fields_js[] = {
#embed "web/records/fields.js"
};
static const unsigned char records_filters_js[] = {
#embed "web/records/filters.js"
};
static const unsigned char records_list_js[] = {
#embed "web/records/list.js"
};
static const unsigned char records_panel_js[] = {
#embed "web/records/panel.js"
};
static const unsigned char records_records_css[] = {
#embed "web/records/records.css"
};
static const unsigned char records_replay_js[] = {
#embed "web/records/replay.js"
};
static const unsigned char records_search_js[] = {
#embed "web/records/search.js"
};
static const unsigned char records_tail_js[] = {
#embed "web/records/tail.js"
};
static const unsigned char records_values_js[] = {
#embed "web/records/values.js"
};
static const unsigned char records_write_js[] = {
#embed "web/records/write.js"
};
static const unsigned char schemas_compatibility_js[] = {
#embed "web/schemas/compatibility.js"
};
static const unsigned char schemas_diff_js[] = {
#embed "web/schemas/diff.js"
};
static const unsigned char schemas_register_js[] = {
#embed "web/schemas/register.js"
};
static const unsigned char schemas_samples_js[] = {
#embed "web/schemas/samples.js"
};

#define FILE_AT(path, bytes) {path, bytes, sizeof bytes}

static const martlet_console_file files[] = {
    FILE_AT("/api/v1/openapi.json", openapi),
    FILE_AT("/console/chart.min.js", chart_library),
    FILE_AT("/index.html", index_html),
    FILE_AT("/console/api.js", api_js),
    FILE_AT("/console/base.css", base_css),
    FILE_AT("/console/charts.js", charts_js),
    FILE_AT("/console/commands.js", commands_js),
    FILE_AT("/console/components.css", components_css),
    FILE_AT("/console/dialogs.js", dialogs_js),
    FILE_AT("/console/dom.js", dom_js),
    FILE_AT("/console/format.js", format_js),
    FILE_AT("/console/forms.js", forms_js),
    FILE_AT("/console/icons.js", icons_js),
    FILE_AT("/console/keyboard.js", keyboard_js),
    FILE_AT("/console/label.js", label_js),
    FILE_AT("/console/lag-history.js", lag_history_js),
    FILE_AT("/console/logo.svg", logo_svg),
    FILE_AT("/console/main.js", main_js),
    FILE_AT("/console/overview.css", overview_css),
    FILE_AT("/console/parse.js", parse_js),
    FILE_AT("/console/permissions.js", permissions_js),
    FILE_AT("/console/poll.js", poll_js),
    FILE_AT("/console/router.js", router_js),
    FILE_AT("/console/sso.js", sso_js),
    FILE_AT("/console/table.js", table_js),
    FILE_AT("/console/theme.js", theme_js),
    FILE_AT("/console/topology/layout.js", topology_layout_js),
    FILE_AT("/console/topology/panel.js", topology_panel_js),
    FILE_AT("/console/topology/topology.css", topology_css),
    FILE_AT("/console/trend.js", trend_js),
    FILE_AT("/console/widgets.js", widgets_js),
    FILE_AT("/console/pages/access-changes.js", pages_access_changes_js),
    FILE_AT("/console/pages/access.js", pages_access_js),
    FILE_AT("/console/pages/attention.js", pages_attention_js),
    FILE_AT("/console/pages/client.js", pages_client_js),
    FILE_AT("/console/pages/clients.js", pages_clients_js),
    FILE_AT("/console/pages/dead-letters.js", pages_dead_letters_js),
    FILE_AT("/console/pages/group-changes.js", pages_group_changes_js),
    FILE_AT("/console/pages/group.js", pages_group_js),
    FILE_AT("/console/pages/groups.js", pages_groups_js),
    FILE_AT("/console/pages/login.js", pages_login_js),
    FILE_AT("/console/pages/mirrors.js", pages_mirrors_js),
    FILE_AT("/console/pages/overview.js", pages_overview_js),
    FILE_AT("/console/pages/queue-changes.js", pages_queue_changes_js),
    FILE_AT("/console/pages/queue.js", pages_queue_js),
    FILE_AT("/console/pages/schemas.js", pages_schemas_js),
    FILE_AT("/console/pages/settings.js", pages_settings_js),
    FILE_AT("/console/pages/topic-changes.js", pages_topic_changes_js),
    FILE_AT("/console/pages/topic.js", pages_topic_js),
    FILE_AT("/console/pages/topics.js", pages_topics_js),
    FILE_AT("/console/pages/transactions.js", pages_transactions_js),
    FILE_AT("/console/records/analysis.js", records_analysis_js),
    FILE_AT("/console/records/columns.js", records_columns_js),
    FILE_AT("/console/records/coverage.js", records_coverage_js),
    FILE_AT("/console/records/detail.js", records_detail_js),
    FILE_AT("/console/records/download.js", records_download_js),
    FILE_AT("/console/records/edit.js", records_edit_js),
    FILE_AT("/console/records/expression.js", records_expression_js),
    FILE_AT("/console/records/fields.js", records_fields_js),
    FILE_AT("/console/records/filters.js", records_filters_js),
    FILE_AT("/console/records/list.js", records_list_js),
    FILE_AT("/console/records/panel.js", records_panel_js),
    FILE_AT("/console/records/records.css", records_records_css),
    FILE_AT("/console/records/replay.js", records_replay_js),
    FILE_AT("/console/records/search.js", records_search_js),
    FILE_AT("/console/records/tail.js", records_tail_js),
    FILE_AT("/console/records/values.js", records_values_js),
    FILE_AT("/console/records/write.js", records_write_js),
    FILE_AT("/console/schemas/compatibility.js", schemas_compatibility_js),
    FILE_AT("/console/schemas/diff.js", schemas_diff_js),
    FILE_AT("/console/schemas/register.js", schemas_register_js),
    FILE_AT("/console/schemas/samples.js", schemas_samples_js),
};

const martlet_console_file *martlet_console_file_at(size_t index) {
    return index < sizeof files / sizeof *files ? &files[index] : NULL;
}
