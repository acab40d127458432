# Sourced by release_data.sh: profiles, tokens, revocations, and datasets that were sent over HTTP.
# shellcheck shell=bash

# http NODE TOKEN PATH [OPTIONS]: a request of curl with one of the tokens in tokens/.
http() {
    local port
    port=$(sed -n 's/^http_port = //p' "cluster/$1/node.toml")
    curl -sS --fail-with-body --noproxy '*' -H "Authorization: Bearer $(jq -r .token "tokens/$2.json")" \
        "${@:4}" "http://127.0.0.1:$port/api/v1/$3"
}

# alice is a client, rita a reader, adam an admin; the certificate and the token of mallory are revoked.
grant_access() {
    local who
    mkdir profiles tokens
    for who in alice:client rita:reader adam:admin mallory:admin; do
        cortado init client "${who%:*}" --role "${who#*:}" --out "profiles/${who%:*}"
        cortado init token "${who%:*}" --role "${who#*:}" --json >"tokens/${who%:*}.json"
    done
    cortado revoke cluster/authority/clients/mallory-*.pem
    cortado revoke "$(jq -r .id tokens/mallory.json)"
    cortado tokens --json >answers/tokens.json
    finish_job of-alice inputs/rides.toml rides --cluster profiles/alice
}

# alice sends the files of `rides` to node-2 twice. A job has read the dataset `whole`. The dataset `half`
# lacks the second half of a file, which is under way by tus.
send_datasets() {
    local rides=rides/all.csv file length job
    for file in models.csv bikes/all.csv; do
        http node-2 alice "datasets/whole/$file" -T "inputs/rides/$file"
        http node-2 alice "datasets/half/$file" -T "inputs/rides/$file"
    done
    http node-2 alice "datasets/whole/$rides" -T "inputs/rides/$rides"
    name_job over-http rides
    job=$(id_of over-http)
    http node-2 alice "jobs?dataset=whole&job=$job" --data-binary @inputs/rides.toml
    await 'the job over HTTP' answers '.state == "done"' status "$job"
    record_result over-http

    length=$(wc -c <"inputs/rides/$rides")
    http node-2 alice datasets/half -X POST -H 'Tus-Resumable: 1.0.0' -H "Upload-Length: $length" \
        -H "Upload-Metadata: filename $(printf %s "$rides" | base64)" -w '%header{location}' >answers/tus-location
    head -c $((length / 2)) "inputs/rides/$rides" |
        http node-2 alice "$(sed 's|^/api/v1/||' answers/tus-location)" -X PATCH -H 'Tus-Resumable: 1.0.0' \
            -H 'Upload-Offset: 0' -H 'Content-Type: application/offset+octet-stream' --data-binary @-
    await 'the datasets to be free' record_datasets
}

record_datasets() {
    http node-2 alice datasets >answers/datasets.json
    jq -e 'all(.[]; .jobs == [])' answers/datasets.json >/dev/null
}
