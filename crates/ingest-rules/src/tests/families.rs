//! Families of secrets, each with the texts that resemble it.
//!
//! Tokens are put together at run time, so that scanners of repositories do not report them.

use super::{action, built_in, check, stored};
use crate::RowAction;

const RANDOM: &str = "Abcdefghij0123456789abcdefghijKLMN";

fn check_random(cases: &str) {
    check(&built_in(), &cases.replace('§', RANDOM));
}

#[test]
fn tokens_of_vendors_are_found() {
    let prefixes = "xoxc- xoxe- xoxr- xoxs- xwfp- npm_ hf_ pypi-AgE dckr_pat_ dop_v1_ shpat_ sq0atp- ATATT dapi dp.pt. \
                    lin_api_ glptt- gldt- hvr. ya29.c. sntrys_ tskey- AGE-SECRET-KEY-1 gsk_ PMAK- ABIA";
    for prefix in prefixes.split(' ') {
        check_random(&format!("sent «{prefix}§». {{\"a\":\"bot-«{prefix}§»\"}}"));
    }
    check_random(
        "
        «SG.§.§» and «xoxd-ab%2Fc%2B§%3D» and «xoxe.xoxp-1-§» and «xoxb-1234-5678-abcdef»
        npm_package_devDependencies_base64 hf_transfer_download_Manager SG.BillingService.Invoices.Create
        dapiserver-5d4f7c-abcde-worker-1 xoxo-and-other-greetings-2
        ",
    );
}

#[test]
fn secrets_in_urls_are_found() {
    check_random(
        r#"
        POST https://hooks.slack.com/«services/T01/B02/§» failed, {"url":"https:\/\/hooks.slack.com\/«triggers\/T01\/§»"}
        https://discord.com/api/webhooks/«123/§»?wait=true 'https://a.webhook.office.com/«webhookb2/a@b/§»'
        https://api.telegram.org/bot«123456:§»/sendMessage https://hooks.zapier.com/«hooks/catch/123/abcdef/»
        https://a.blob.core.windows.net/c?sv=2024-01-01&sig=«a%2Fb%2B§%3D»&se=1 {"u":"/?a=1\u0026sig=«§»"}
        /a?Expires=1&Signature=«a~§_»&Key-Pair-Id=K /b?X-Goog-Signature=«§» oauth_signature=«§»
        https://«§»@host/a.git https://«§»:«x-oauth-basic»@host nats://«s3cr3tT0ken99»@queue:4222
        ssh://git@host/a https://ann@host/a postgres://reporting-user@db/shop https://host/@§
        sig=15 signature=invalid {"Signature":"Microsoft Windows Publisher"} https://hooks.slack.com/ is down
        "#,
    );
}

#[test]
fn passwords_of_connection_strings_are_found() {
    check_random(
        r#"
        dial root:«a@b:c/d»@tcp(db:3306)/shop and dsn=ann:«abc»@unix(/run/db.sock)/shop
        {"dsn":"root:«a\"b»@tcp(db)/shop","other":"root@tcp(db)/shop","url":"mysql://ann:«abc»@tcp(db)/shop"}
        jdbc:oracle:thin:scott/«tiger»@db:1521/shop jdbc:oracle:thin:@db:1521/shop
        "#,
    );
}

#[test]
fn secret_words_count_inside_names() {
    check_random(
        r#"
        DB_PASSWORD_PROD=«abc» APP_KEY=«base64:YQ==» STRIPE_KEY=«abc» GITHUB_TOKEN_CI=«abc» API_KEY_2=«abc» DB_PW=«abc»
        {"db_password_orders":"«a»","clientSecretOld":"«b»","token_value":"«c»","SECRET_KEY_BILLING":"«d»","appKey":"«e»"}
        [{"name":"DB_PASSWORD_PROD","value":"«abc»"}] ["MAIL_KEY","«abc»"] run --password-prod «abc» REDIS_PASS_EU: «abc»
        PASSWORD_FILE=/run/a SECRET_NAME=db TOKEN_URL=/token PUBLIC_KEY=abc PARTITION_KEY=7 AWS_ACCESS_KEY_ID=a KEY=a
        {"password_min_length":8,"secretName":"db","token_bucket":"a","TokenElevationType":"1","cache_key":"a"}
        System.Core, PublicKeyToken=b77a5c561934e089 {"ElevatedToken":"1"} Elevated Token: Yes Cookie: mstshash=ann
        $client.Credentials = [Net.CredentialCache]::DefaultCredentials
        InvalidPasswordException: refused password_reset.go:12 secret-volume: mounted PASS_MAX_DAYS=90
        "#,
    );
    for name in ["STRIPE_KEY", "dbPasswordProd"] {
        assert_ne!(action(&built_in(), 1, "x", &[(name, "abc")]).unwrap(), RowAction::Keep, "{name}");
    }
}

#[test]
fn passwords_of_statements_are_found() {
    check_random(
        r#"
        create user ann identified by '«it''s»'; Alter User ann Identified  By "«a b»"; CREATE USER ann IDENTIFIED BY «abc»;
        alter user ann identified with caching_sha2_password by '«a»' replace '«b»'; create user ann identified by «abc»
        {"sql":"GRANT ALL ON a.* TO ann IDENTIFIED BY \"«abc»\"","next":"it was identified by ","n":1}
        SET PASSWORD FOR 'ann'@'%' = '«abc»'; select password('«abc»'); ALTER ROLE ann Password E'«abc»'
        the host is identified by its name, and identified as 'db'; Failed password for ann port = '22'
        "#,
    );
}

#[test]
fn short_options_of_commands_are_found() {
    check_random(
        r#"
        curl -uann:«abc» shop; mysql -h db -p«abc» shop; mysqldump -u ann -p'«a b»' shop; sshpass -p «abc» ssh -p 22 db
        {"cmd":"redis-cli -h cache -a «abc» ping && docker login -u ann -p «abc» registry"}
        mysql -u ann -p shop -P3306; mkdir -pv a; redis-cli -p 6379 ping | grep -a PONG
        "#,
    );
}

#[test]
fn ids_are_not_cards() {
    check_random(
        r#"
        {"id":4111111111111111,"parent":4111111111111111,"orderId":"4111111111111111","card_id":"4111111111111111"}
        user_id=4111111111111111 order #4111111111111111 GET /orders/4111111111111111 traceid: 4111111111111111
        {"ids":["4111111111111111","1","4111111111111111"]} ts=2612271124081202 5712345678901239 30734567890122
        {"pan":‹4111111111111111›,"payment":{"source":‹4111111111111111›},"comment":"«4111111111111111»"}
        /search?q=«4111111111111111» /cards/«4111111111111111» invalid «4111111111111111» order «4111 1111 1111 1111»
        «2221000000000009» «3530111333300000» «6011111111111117» «6200000000000005» «30569309025904» «5712 3456 7890 1239»
        "#,
    );
    let rules = built_in();
    assert_eq!(action(&rules, 1, "x", &[("order_id", "4111111111111111")]).unwrap(), RowAction::Keep);
    for number in (0..2_000_u64).map(|step| step.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 11) {
        let line = format!(r#"{{"owner":{number},"msg":"request {number} for /items/{number} 200"}}"#);
        assert_eq!(stored(&rules, 1, &line), line);
    }
}

#[test]
fn secrets_between_a_command_and_its_option_are_found() {
    check_random(
        r#"
        docker run --name mysql -e DATABASE_URL=mysql://root:«Hunter2x»@db/x -p«abc» img
        redis-cli -u redis://ann:«Hunter2x»@cache -a «abc»
        mysql -uroot -e "CREATE USER app IDENTIFIED BY '«Hunter2x»'" -p«abc»
        mysql -e "CREATE USER app IDENTIFIED BY «Hunter2x»" sshpass redis-cli -a «abc» -p«abc»
        mysql -h §.§.example --ssl-ca=/§/ca.pem --ssl-cert=/§/cert.pem -u admin -p«abc»
        mariadb-dump -p«abc» shop; docker run --name mysql -p 80:80 -p3306:3306 img; find /var/lib/mysql -name x -print
        "#,
    );
}

#[test]
fn words_about_cards_outweigh_words_about_ids() {
    check_random(
        r#"
        {"message":"«4111111111111111» is not a valid card"}
        {"msg":"«4111111111111111» is not a valid card"}
        Invalid card in request: «4111111111111111»
        card declined for user «4111111111111111»
        {"CCNumber":‹4111111111111111›}
        {"cardholder":"Ann","no":‹4111111111111111›}
        {"account":‹4111111111111111›,"exp":"12/29"}
        pay with «5610591081018250»
        card declined for user_id=4111111111111111 traceid=4111111111111111
        "#,
    );
}

#[test]
fn exemptions_are_narrow() {
    check_random(
        r#"
        {"ElevatedPassword":"«x»"} PublicKeySecret=«abc»
        Cookie: «mstshash=a; session=abc»
        AZURE_STORAGE_KEY=«abc» S3_KEY=«abc» JWT_SECRET_REFRESH=«abc» API_KEY_BACKEND=«abc» DB_PASSWORD_AUTH=«abc»
        DB_PASSWORD_CACHE=«abc» db_pass_prod=«abc» github_token_ci=«abc» db_password_owner=«abc»
        https://«§»:«X»@host/api root:«abc»@/shop root:«abc»@(db:3306)/shop root:«abc»@cloudsql(a:b:c)/shop
        "#,
    );
}

#[test]
fn texts_that_resemble_secrets_stay() {
    check_random(
        r#"
        ER_DUP_KEY: Can't write; TOKEN_NOT_FOUND: user 7 ISSUE_KEY=AB-1 password_resets_total=3 {"api_key_owner":"ann"}
        ssh://Administrator@win1 abfss://container2026abcdefgh@acct/a method_signature=§ first_pass_duration=3
        the host was identified by 'scanner' $script:list=@(1) {"import":"@/views"} unix:@/run/a
        "#,
    );
}
